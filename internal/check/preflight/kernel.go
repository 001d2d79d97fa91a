package preflight

import (
	"slices"

	"k8s.io/apimachinery/pkg/util/version"

	"github.com/slipway/slipway/internal/config"
)

// nftablesKernel is the oldest that kube-proxy's nftables mode accepts.
// https://kubernetes.io/docs/reference/networking/virtual-ips/#proxy-mode-nftables
const nftablesKernel = "5.13"

// choice lists the kernel features that a network setting needs.
type choice struct {
	features []string
	chosen   func(config.Network) bool
	remedy   string // what else would do
}

func choices() []choice {
	return []choice{
		{[]string{"vxlan"}, func(n config.Network) bool { return n.Backend == "vxlan" },
			`, or write backend = "host-gw" in the network block, where all nodes share one link`},
		{[]string{"nft_chain_nat", "nft_masq", "nft_numgen"}, func(n config.Network) bool { return n.Proxy == "nftables" },
			`, or write proxy = "iptables" in the network block`},
		// iptables is Debian's, which writes nftables' rules; ipvs mode translates addresses with it.
		{[]string{"nft_compat", "xt_comment", "xt_conntrack", "xt_nat", "xt_statistic"}, func(n config.Network) bool { return n.HasProxy() && n.Proxy != "nftables" },
			`, or write proxy = "nftables" in the network block`},
		{[]string{"ip_vs", "ip_vs_rr", "ip_vs_wrr", "ip_vs_sh", "dummy", "ip_set", "xt_set"}, func(n config.Network) bool { return n.Proxy == "ipvs" },
			`, or write proxy = "nftables" in the network block`},
		{[]string{"nft_ct", "nft_fib_inet", "nft_reject_inet", "nf_conntrack_netlink", "CONFIG_NF_TABLES_BRIDGE"}, config.Network.EnforcesPolicies,
			`, or write policies = false in the network block: NetworkPolicies then have no effect, and pods can forge addresses`},
	}
}

func (j *judge) kernel() {
	network := j.cluster.Network
	for _, feature := range j.machine.Facts.Missing {
		remedy := j.kernelRemedy(feature)
		i := slices.IndexFunc(choices(), func(c choice) bool { return slices.Contains(c.features, feature) })
		switch {
		case packagesOf(feature) != "":
			j.fail(packagesOf(feature), "the program %s is missing", feature)
		case i < 0:
			j.fail(remedy, "%s is missing", feature)
		case j.machine.Node.Role != config.LoadBalancer && choices()[i].chosen(network):
			j.fail(remedy+choices()[i].remedy, "%s is missing", feature)
		}
	}
	if j.machine.Node.Role != config.LoadBalancer && network.Proxy == "nftables" && older(j.machine.Facts.Kernel, nftablesKernel) {
		j.fail(`install a newer kernel, or write proxy = "iptables" in the network block`,
			"kernel %s, and kube-proxy's nftables mode needs %s", j.machine.Facts.Kernel, nftablesKernel)
	}
}

// older reports whether a release such as 5.10.0-28-cloud-amd64 is before a version; an unreadable one is not.
func older(release, than string) bool {
	v, err := version.ParseGeneric(release)
	return err == nil && v.LessThan(version.MustParseGeneric(than))
}
