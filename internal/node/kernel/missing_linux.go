package kernel

import (
	"bytes"
	"compress/gzip"
	"io"
	"os"
	"slices"
	"strings"
)

// Missing returns the modules, build options and cgroup controllers that a node may need and this kernel cannot
// provide.
func (k Kernel) Missing() []string {
	var out []string
	for _, name := range features {
		if !k.Has(name) && !k.loadable(name) {
			out = append(out, name)
		}
	}
	for _, name := range onDemand {
		if k.Lacks(name) {
			out = append(out, name)
		}
	}
	if k.lacksOption("CONFIG_NF_TABLES_BRIDGE") { // part of the module nf_tables, if at all
		out = append(out, "CONFIG_NF_TABLES_BRIDGE")
	}
	for _, name := range []string{"cpu", "cpuset", "memory", "pids"} {
		if !slices.Contains(k.controllers(), name) {
			out = append(out, "cgroup controller "+name)
		}
	}
	return out
}

// Lacks reports whether the kernel is known to have no such module. That is unknown without a module list.
func (k Kernel) Lacks(module string) bool {
	return k.hasModuleList() && !k.Has(module) && !k.loadable(module)
}

// lacksOption reports whether the kernel was compiled without an option. It is false if the kernel's configuration
// cannot be read.
func (k Kernel) lacksOption(name string) bool {
	config, err := os.ReadFile(k.m.Path("/boot", "config-"+k.Release))
	if err != nil {
		config, err = gunzip(k.m.Path("/proc/config.gz"))
	}
	return err == nil && !bytes.Contains(config, []byte("\n"+name+"="))
}

func gunzip(path string) ([]byte, error) {
	packed, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	r, err := gzip.NewReader(bytes.NewReader(packed))
	if err != nil {
		return nil, err
	}
	return io.ReadAll(r)
}

// controllers lists the cgroup controllers that are enabled.
func (k Kernel) controllers() []string {
	if b, err := os.ReadFile(k.m.Path("/sys/fs/cgroup/cgroup.controllers")); err == nil {
		return strings.Fields(string(b))
	}
	var out []string
	b, _ := os.ReadFile(k.m.Path("/proc/cgroups")) // name, hierarchy, number of groups, enabled
	for _, line := range strings.Split(string(b), "\n") {
		if fields := strings.Fields(line); len(fields) == 4 && fields[3] == "1" {
			out = append(out, fields[0])
		}
	}
	return out
}

// features are what nodes may need of their kernel, by the names of the modules that give them. Which of
// them this one needs is the operator's to judge.
var features = [...]string{
	"overlay", "br_netfilter", "bridge", "veth", "nf_conntrack", "nf_tables", "vxlan",
	"ip_vs", "ip_vs_rr", "ip_vs_wrr", "ip_vs_sh", "dummy",
}

// onDemand are the modules that the kernel loads by itself when a rule needs them. Without a module list, as in a
// container, it is unknown whether they are missing.
var onDemand = [...]string{
	"nft_chain_nat", "nft_masq", "nft_numgen", // kube-proxy's nftables mode: translate, choose at random
	"nft_compat", "xt_comment", "xt_conntrack", "xt_nat", "xt_statistic", // iptables in Debian's form, over nftables
	"ip_set", "xt_set", // kube-proxy's ipvs mode
	"nft_ct", "nft_fib_inet", "nft_reject_inet", "nf_conntrack_netlink", // NetworkPolicies
}
