package firewall

import (
	"fmt"
	"net/netip"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/slipway/slipway/components"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/config/kubeversion"
	"github.com/slipway/slipway/internal/node"
)

// rulesFor returns the rules of a machine in a cluster of two control planes (.11, .12) and a worker (.21).
func rulesFor(t *testing.T, name string, tool node.FirewallTool) node.Firewall {
	t.Helper()
	text := `cluster "test" {
  kubernetes = "` + kubeversion.Known().Default() + `"
  endpoint   = "10.9.0.100:6443"
}
load_balancer "vip" {}
`
	for _, n := range [][3]string{{"cp-1", "control-plane", "11"}, {"cp-2", "control-plane", "12"}, {"w-1", "worker", "21"}} {
		text += fmt.Sprintf("node %q {\n role = %q\n address = \"10.9.0.%s\"\n}\n", n[0], n[1], n[2])
	}
	c, err := config.ReadStored("the test's cluster", []byte(text), config.LoadOptions{Stored: true})
	if err != nil {
		t.Fatal(err)
	}
	f := components.FirewallRules(c, c.Nodes[slices.IndexFunc(c.Nodes, func(n config.Node) bool { return n.Name == name })])
	f.Tool = tool
	return f
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// shell runs a script in the test's network namespace.
func shell(t *testing.T, script string) {
	t.Helper()
	if out, err := exec.Command("sh", "-ec", script).CombinedOutput(); err != nil {
		t.Fatalf("%s: %v\n%s", script, err, out)
	}
}

func prefixes(texts ...string) (out []netip.Prefix) {
	for _, text := range texts {
		if !strings.Contains(text, "/") {
			text += "/32"
		}
		out = append(out, netip.MustParsePrefix(text))
	}
	return out
}

func TestMembersFromTheAPI(t *testing.T) {
	members := node.AddressGroups{node.Nodes: prefixes("10.9.0.12", "10.9.0.22", "2001:db8::1/128", "10.244.0.9")}
	f := rulesFor(t, "cp-1", node.UFW)
	for provisional, want := range map[bool][]netip.Prefix{
		false: prefixes("10.9.0.11", "10.9.0.12", "10.9.0.21", "10.9.0.22"),
		true:  prefixes("10.9.0.11", "10.9.0.12", "10.9.0.22"), // .21 has left since this machine joined
	} {
		f.Provisional = provisional
		got := withMembers(f, members).Groups
		if !slices.Equal(got[node.Nodes], want) || len(got[node.ControlPlanes]) != 2 {
			t.Errorf("provisional %t: got %v, want the nodes %v and two control planes", provisional, got, want)
		}
	}
}

func TestManyMachinesAreSummarized(t *testing.T) {
	var many []netip.Prefix
	for i := 64; i <= 128; i++ {
		many = append(many, prefixes(fmt.Sprint("10.9.0.", i))...)
	}
	if got, want := summarize(many), prefixes("10.9.0.64/26", "10.9.0.128"); !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
