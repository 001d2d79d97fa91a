package firewall

import (
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/slipway/slipway/internal/node"
)

func TestUFWRules(t *testing.T) {
	inbound := func(name string) []string {
		return ufwRules(slices.DeleteFunc(openingsOf(rulesFor(t, name, node.UFW)), func(o opening) bool { return o.direction == output }))
	}
	pods := []string{"allow from 10.244.0.0/16", "route allow from 10.244.0.0/16", "route allow to 10.244.0.0/16"}
	for name, want := range map[string][]string{
		"cp-1": {
			"allow 10272/udp",
			"allow 6443/tcp",
			"allow from 10.9.0.12 proto vrrp",
			"allow from 10.9.0.12 to any port 2379,2380,6443,10250,10270 proto tcp",
			"allow from 10.9.0.12 to any port 8472 proto udp",
			"allow from 10.9.0.21 to any port 6443,10250,10270 proto tcp",
			"allow from 10.9.0.21 to any port 8472 proto udp",
		},
		"w-1": {
			"allow from 10.9.0.11 to any port 10250,10270 proto tcp",
			"allow from 10.9.0.11 to any port 8472 proto udp",
			"allow from 10.9.0.12 to any port 10250,10270 proto tcp",
			"allow from 10.9.0.12 to any port 8472 proto udp",
		},
	} {
		if diff := cmp.Diff(slices.Sorted(slices.Values(append(want, pods...))), inbound(name)); diff != "" {
			t.Errorf("%s (-want +got):\n%s", name, diff)
		}
	}
}

func TestUFWOwnerCanDenyOneOpenPort(t *testing.T) {
	f := rulesFor(t, "cp-1", node.UFW)
	f.Flows = []node.Flow{{Protocol: "tcp", Ports: [][2]int{{6443, 6443}, {8443, 8443}, {30000, 32767}},
		From: []node.Group{node.Anyone}, To: node.ControlPlanes}}
	inbound := slices.DeleteFunc(openingsOf(f), func(o opening) bool { return o.direction == output })
	u := diffUFW("ufw deny 6443/tcp\n", ufwRules(inbound))
	if diff := cmp.Diff([]string{"allow 30000:32767/tcp", "allow 8443/tcp"}, u.want); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}

func TestUFWLeavesTheOwnersRulesAlone(t *testing.T) {
	const added = `Added user rules (see 'ufw status' for running firewall):
ufw allow 22/tcp
ufw limit log 6443/tcp comment 'ours'
ufw route allow to 10.244.0.0/16
ufw allow from 10.244.0.0/16 comment 'slipway'
ufw route allow from 10.200.0.0/16 comment 'slipway'
`
	u := diffUFW(added, []string{"allow 6443/tcp", "allow 8443/tcp", "allow from 10.244.0.0/16",
		"route allow from 10.244.0.0/16", "route allow to 10.244.0.0/16"})
	want := []string{
		"ufw allow 8443/tcp comment slipway",
		"ufw route prepend allow from 10.244.0.0/16 comment slipway",
		"ufw route delete allow from 10.200.0.0/16",
	}
	if diff := cmp.Diff(want, formatCommands(u.commands)); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
	want = []string{"ufw delete allow from 10.244.0.0/16", "ufw route delete allow from 10.200.0.0/16"}
	if diff := cmp.Diff(want, formatCommands(diffUFW(added, nil).commands)); diff != "" {
		t.Errorf("removal (-want +got):\n%s", diff)
	}
}
