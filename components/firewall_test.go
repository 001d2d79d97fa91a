package components

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/config/kubeversion"
	"github.com/slipway/slipway/internal/node"
)

func TestRestrictClosesPodsWithoutProxyIfItIsWritten(t *testing.T) {
	for settings, want := range map[string]bool{"": false, "firewall { restrict = true }": true} {
		text := fmt.Sprintf(`cluster "c" { kubernetes = %q }
			network {
				plugin = false
				proxy  = false
			}
			node "cp-1" {
				role    = "control-plane"
				address = "10.9.0.11"
			}
			%s
			`, kubeversion.Known().Default(), settings)
		c, err := config.Read("cluster.hcl", config.LoadOptions{Text: []byte(text), NoSSH: true})
		if err != nil {
			t.Fatal(err)
		}
		if got := len(FirewallRules(c, c.Nodes[0]).Groups[node.PrivatePods]) > 0; got != want {
			t.Errorf("%q: pods are closed: got %t, want %t", settings, got, want)
		}
	}
}

func TestOpenWorkerRepeatsNotices(t *testing.T) {
	in := load(t, "vip")
	in.Cluster.Firewall.Restrict = config.Unrestricted
	resources, err := in.firewall(config.Node{Name: "open", Role: config.Worker})
	if err != nil || len(resources) == 0 {
		t.Fatalf("got %v, %v; want the service", resources, err)
	}
	if unit := string(resources[0].File.Content); !strings.Contains(unit, "node firewall --notices\n") || strings.Contains(unit, "ExecStartPre") {
		t.Errorf("the unit must only repeat notices:\n%s", unit)
	}
}

func TestFirewallResources(t *testing.T) {
	const table, service = "firewall slipway-restrict", "unit slipway-firewall.service"
	open := config.Firewall{Restrict: config.Unrestricted}
	for name, c := range map[string]struct {
		settings config.Firewall
		found    []node.FirewallTool
		want     []string
	}{
		"the default":  {want: []string{table, service}},
		"open":         {settings: open},
		"ufw":          {found: []node.FirewallTool{node.UFW}, want: []string{table, "firewall ufw", service}},
		"only ufw":     {settings: open, found: []node.FirewallTool{node.UFW}, want: []string{"firewall ufw", service}},
		"a false name": {settings: open, found: []node.FirewallTool{"../../etc/passwd", node.RestrictTable}},
		"unmanaged": {settings: config.Firewall{Unmanaged: true, Restrict: config.Unrestricted}, found: []node.FirewallTool{node.Firewalld},
			want: []string{"firewall firewalld unmanaged"}},
	} {
		in := load(t, "vip")
		n := in.Cluster.Nodes[0]
		facts := in.Facts[n.Name]
		in.Cluster.Firewall, facts.Firewall.Tools = c.settings, c.found
		in.Facts[n.Name] = facts
		resources, err := in.firewall(n)
		var got []string
		for _, r := range resources {
			if r.Firewall != nil && r.Firewall.Unmanaged {
				got = append(got, string(r.ID())+" unmanaged")
			} else if r.File == nil {
				got = append(got, string(r.ID()))
			}
		}
		if err != nil || !slices.Equal(got, c.want) {
			t.Errorf("%s: got %q, %v; want %q", name, got, err, c.want)
		}
		if access, err := in.firewallAccess(); err != nil || (len(access) > 0) != slices.Contains(c.want, service) {
			t.Errorf("%s: %d objects let kubelets read the members (%v)", name, len(access), err)
		}
	}
}
