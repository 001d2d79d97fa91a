package kubeadm

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"k8s.io/client-go/kubernetes/fake"

	"github.com/slipway/slipway/internal/client/kube"
	"github.com/slipway/slipway/internal/config"
)

// TestOtherNetworksStay: the exported file leaves the network to the user, and says which it is.
func TestOtherNetworksStay(t *testing.T) {
	const flannel, pods = "name: kube-flannel-ds", "10.244.0.0/16"
	for told, test := range map[string]struct {
		proxy, pods string
		edit        []string
	}{
		"Calico":             {"iptables", pods, []string{flannel, "name: calico-node"}},
		"Cilium":             {config.Off, "", []string{flannel, "name: cilium", "name: kube-proxy}", "name: other}", "podSubnet: " + pods, "", "--cluster-cidr=" + pods, "--profiling=false", "--allocate-node-cidrs=true", "--profiling=false"}},
		"runs on no node":    {config.Off, pods, []string{flannel, "name: calico-node", "Scheduled: 4", "Scheduled: 0"}},
		"does not know":      {"iptables", pods, []string{flannel, "name: home-made"}},
		"wireguard":          {"iptables", pods, []string{`"vxlan"`, `"wireguard"`}},
		"VNI 7":              {"iptables", pods, []string{`"vxlan"`, `"vxlan", "VNI": 7`}},
		"without kube-proxy": {config.Off, pods, []string{"name: kube-proxy}", "name: other}"}},
	} {
		export := found(t, test.edit...).Convert("")
		c, findings := export.Cluster, export.Findings
		if Refused(findings) != nil || !strings.Contains(fmt.Sprint(findings), told) {
			t.Errorf("%s: %+v", told, findings)
		}
		read, err := config.ReadStored(told, config.Write(c), config.LoadOptions{})
		if err != nil {
			t.Fatal(err)
		}
		if n := read.Network; n.HasOwnPlugin() || n.Proxy != test.proxy || n.PodRange() != test.pods {
			t.Errorf("%s: %+v", told, n)
		}
	}
}

func TestTheUsersFlannelIsNoLeftover(t *testing.T) {
	client := &kube.Client{Typed: fake.NewClientset(FlannelDaemonSet(found(t).daemons))}
	for plugin, want := range map[string]int{config.OwnPlugin: 1, config.Off: 0} {
		if gone, err := FindLeftovers(t.Context(), client, config.Network{Plugin: plugin}); err != nil || len(gone) != want {
			t.Errorf("%s: %v, %v", plugin, gone, err)
		}
	}
}

func TestIPv6(t *testing.T) {
	dualRanges := []string{
		`"Network": "10.244.0.0/16"`, `"Network": "10.244.0.0/16", "EnableIPv6": true`,
		"10.244.0.0/16", "10.244.0.0/16,fd00:1::/48", "10.96.0.0/12", "10.96.0.0/12,fd00:2::/112",
	}
	only := []string{
		`"Network": "10.244.0.0/16"`, `"IPv6Network": "fd00:1::/48"`, "10.244.0.0/16", "fd00:1::/48", "10.96.0.0/12", "fd00:2::/112",
		"10.96.0.10", "fd00:2::a", "//NODE_IP", "//[NODE_IP]", "//127.0.0.1", "//[::1]", "bindAddress: 0.0.0.0", `bindAddress: "::"`,
	}
	var dualNodes []string
	for _, last := range []string{"11", "12", "13", "21"} {
		old, six := "address: 10.0.0."+last, `address: "fd00::`+last+`"`
		dualNodes, only = append(dualNodes, old, old+"}, {type: InternalIP, "+six), append(only, old, six)
	}
	for want, edit := range map[string][]string{
		"[10.0.0.11 fd00::11] [10.244.0.0/16 fd00:1::/48 10.96.0.0/12 fd00:2::/112] false": slices.Concat(dualRanges, dualNodes),
		"[fd00::11] [fd00:1::/48 fd00:2::/112] false":                                      only,
		"[10.0.0.11] [10.244.0.0/16 10.96.0.0/12] " + config.OwnPlugin:                     dualNodes,
	} {
		export := found(t, edit...).Convert(".")
		if err := Refused(export.Findings); err != nil || len(losses(export.Findings)) > 0 {
			t.Fatalf("%s: losses %q, error %v", want, losses(export.Findings), err)
		}
		c := load(t, export)
		if got := fmt.Sprint(c.Nodes[0].Addresses(), c.Network.Ranges(), " ", c.Network.Plugin); got != want || c.NoCoreDNS {
			t.Errorf("got %s, want %s; without CoreDNS: %t", got, want, c.NoCoreDNS)
		}
	}
	if err := Refused(found(t, dualRanges...).Convert("").Findings); err == nil || !strings.Contains(err.Error(), "only one family") {
		t.Errorf("nodes with one address: %v", err)
	}
}
