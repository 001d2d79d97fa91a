package vitals

import (
	"fmt"
	"net"
	"slices"
	"testing"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
)

func TestRoutingRulesThatTakePodTraffic(t *testing.T) {
	network := func(text string) *net.IPNet {
		n, err := netlink.ParseIPNet(text)
		if err != nil {
			t.Fatal(err)
		}
		return n
	}
	local, main := netlink.Rule{Table: unix.RT_TABLE_LOCAL}, netlink.Rule{Table: unix.RT_TABLE_MAIN}
	tunnel := netlink.Rule{Table: 51820, Mark: 51820, Invert: true}
	for _, c := range []struct {
		name  string
		rules []netlink.Rule // between those of the local and the main table
		want  []string       // if each table has a default route
	}{
		{"none", nil, nil},
		{"a VPN for everything", []netlink.Rule{tunnel}, []string{"invalid Prefix to 0.0.0.0/0"}},
		{"wg-quick", []netlink.Rule{main, tunnel}, nil},
		{"an exception for one network", []netlink.Rule{{Table: main.Table, Dst: network("10.0.0.0/24")}, {Table: 52}},
			[]string{"invalid Prefix to 0.0.0.0/0"}},
		{"marked packets", []netlink.Rule{{Table: 100, Mark: 1}}, nil},
		{"another interface", []netlink.Rule{{Table: 100, IifName: "eth1"}}, nil},
		{"a source", []netlink.Rule{{Table: 101, Src: network("10.0.1.5/32")}}, []string{"10.0.1.5/32 to 0.0.0.0/0"}},
		{"a destination", []netlink.Rule{{Table: 101, Dst: network("10.0.0.0/8")}}, []string{"invalid Prefix to 10.0.0.0/8"}},
	} {
		var got []string
		for _, rule := range rulesBeforeMain(slices.Concat([]netlink.Rule{local}, c.rules, []netlink.Rule{main, {Table: unix.RT_TABLE_DEFAULT}})) {
			if r, ok := selectRoute(rule, netlink.Route{Dst: network("0.0.0.0/0")}); ok {
				got = append(got, fmt.Sprint(r.From, " to ", r.To))
			}
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("%s: got %q, want %q", c.name, got, c.want)
		}
	}
}
