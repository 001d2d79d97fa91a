package firewall

import (
	"strings"
	"testing"

	"github.com/slipway/slipway/internal/base/needtest"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/node/machine"
	"github.com/slipway/slipway/internal/node/nodetest"
)

// TestBlocks loads each rule set into the kernel of a control plane. Inspect must name exactly the flows that it
// drops, and none once the remedy has run.
func TestBlocks(t *testing.T) {
	needtest.Program(t, "nft", "nftables")
	needtest.Program(t, "iptables", "iptables")
	const (
		inbound  = "API, etcd, kubelet, endpoint, VRRP, VXLAN"
		routed   = "traffic from pods, traffic to pods"
		openTCP  = "2379,2380,6443,10250,10270"
		nftInput = "nft 'add table inet filter; add chain inet filter in { type filter hook input priority 0; policy drop; }'\n"
	)
	in := func(rules ...string) (script string) {
		for _, rule := range rules {
			script += "nft 'add rule inet filter in " + rule + "'\n"
		}
		return nftInput + script
	}
	for name, c := range map[string]struct{ script, want string }{
		"no rules":       {"true", ""},
		"FORWARD policy": {"iptables -P FORWARD DROP", routed},
		"what Docker leaves": {`iptables -P FORWARD DROP; iptables -N DOCKER-USER; iptables -A DOCKER-USER -j RETURN
			iptables -A FORWARD -j DOCKER-USER; iptables -A FORWARD -i docker0 ! -o docker0 -j ACCEPT
			iptables -A FORWARD -o docker0 -m conntrack --ctstate RELATED,ESTABLISHED -j ACCEPT`, routed},
		"a cloud image's final reject": {`iptables -A INPUT -m conntrack --ctstate RELATED,ESTABLISHED -j ACCEPT
			iptables -A INPUT -i lo -j ACCEPT; iptables -A INPUT -p tcp --dport 22 -j ACCEPT; iptables -A INPUT -j REJECT`, inbound},
		"the older state match": {`iptables -A INPUT -m state --state RELATED,ESTABLISHED -j ACCEPT; iptables -P INPUT DROP`, inbound},
		"TCP is open in iptables": {"iptables -P INPUT DROP; iptables -A INPUT -p tcp -m multiport --dports 2000:7000,10250,10270 " +
			"-m comment --comment cluster -j ACCEPT", "VRRP, VXLAN"},
		"one port":          {"iptables -A INPUT -p udp --dport 8472 -j DROP", "VXLAN"},
		"in the raw table":  {"iptables -t raw -A PREROUTING -p tcp --dport 2380 -j DROP", "etcd"},
		"outgoing":          {"iptables -A OUTPUT -p tcp --dport 10250 -j DROP", "kubelet"},
		"a stranger's":      {"iptables -A INPUT -s 192.0.2.0/24 -j DROP", ""},
		"IPv6 only":         {"ip6tables -P INPUT DROP; ip6tables -P FORWARD DROP", ""},
		"a rate limit":      {"iptables -A INPUT -p tcp --syn -m hashlimit --hashlimit-above 9/s --hashlimit-name x -j DROP", ""},
		"a workstation's":   {in("iif lo accept", "ct state established,related accept", "tcp dport 22 accept"), inbound},
		"a verdict map":     {in("ct state vmap { established : accept, invalid : drop }", `iifname vmap { "lo" : accept }`), inbound},
		"a trusted network": {in("ip saddr { 10.9.0.0/24, 10.244.0.0/16 } accept"), ""},
		"a trusted link":    {in(`iifname { "eth0", "cni0" } accept`), ""},
		"pods are missing":  {in(`iifname "eth*" accept`), "API, kubelet"},
		"one peer":          {in("ip saddr != 10.9.0.21 accept"), "API, kubelet, endpoint, VXLAN"},
		"all is open":       {in("tcp dport { "+openTCP+" } accept", "udp dport 8000-9000 accept", "ip protocol vrrp accept"), ""},
		"a concatenation":   {in("meta l4proto . th dport { tcp . 22 } accept"), ""}, // not understood, so not refused
		"a jump by a map": {nftInput + `nft 'add chain inet filter lan; add rule inet filter lan meta l4proto tcp accept
			add rule inet filter in iifname vmap { "eth0" : jump lan, "cni0" : goto lan }'`, "VRRP, VXLAN"},
	} {
		t.Run(name, func(t *testing.T) {
			nodetest.UnshareNetwork(t)
			shell(t, "ip link add eth0 type veth; ip address add 10.9.0.11/24 dev eth0\n"+c.script)
			inspect := func() (flows, remedy []string) {
				facts, err := Inspect(t.Context(), machine.Machine{Root: t.TempDir()}, &node.FirewallRequest{Rules: rulesFor(t, "cp-1", ""), PodBridge: "cni0"})
				must(t, err)
				for _, b := range facts.Blocks {
					flows, remedy = append(flows, b.Flows...), append(remedy, b.Remedy...)
				}
				return flows, remedy
			}
			flows, remedy := inspect()
			if got := strings.Join(flows, ", "); got != c.want {
				t.Errorf("dropped: %q, want %q", got, c.want)
			}
			shell(t, strings.Join(remedy, "\n"))
			if flows, _ := inspect(); len(flows) > 0 {
				t.Errorf("still dropped after %q: %v", remedy, flows)
			}
		})
	}
}

func TestAnotherSourceAddress(t *testing.T) {
	nodetest.UnshareNetwork(t)
	shell(t, "ip link add eth0 up type veth; ip address add 10.9.0.5/24 dev eth0; ip address add 10.9.0.11/24 dev eth0")
	if got := otherSource(rulesFor(t, "cp-1", "")); got.String() != "10.9.0.5" {
		t.Errorf("got %v, want the interface's first address", got)
	}
}
