package firewall

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/slipway/slipway/internal/node"
)

func TestFirewalldIsReloadedOnlyForANewPolicy(t *testing.T) {
	const rule = `rule family="ipv4" source address="10.9.0.%d" port port="8472" protocol="udp" accept`
	policies := func(members ...int) listing {
		text := "slipway-forward (active)\n  ingress-zones: ANY\n  egress-zones: ANY\n  rich rules: \n\n" +
			"slipway-input (active)\n  priority: -1\n  ingress-zones: ANY\n  egress-zones: HOST\n  rich rules: \n"
		for _, last := range members {
			text += "\t" + fmt.Sprintf(rule, last) + "\n"
		}
		return parseListing(text)
	}
	wanted := []opening{{flow: node.Flow{Protocol: "udp", Ports: [][2]int{{8472, 8472}}}, direction: input, peers: prefixes("10.9.0.12")}}
	add := "--policy=slipway-input '--add-rich-rule=" + fmt.Sprintf(rule, 12) + "'"
	remove := "--policy=slipway-input '--remove-rich-rule=" + fmt.Sprintf(rule, 13) + "'"
	for name, c := range map[string]struct {
		permanent, runtime listing
		openings           []opening
		want               []string
	}{
		"as wanted": {policies(12), policies(12), wanted, nil},
		"another member": {policies(13), policies(13), wanted, []string{
			"firewall-cmd --permanent " + add, "firewall-cmd --permanent " + remove, "firewall-cmd " + add, "firewall-cmd " + remove,
		}},
		"killed before the reload": {policies(12), listing{}, wanted, []string{"firewall-cmd --reload"}},
		"stopped":                  {policies(), nil, wanted, []string{"firewall-offline-cmd " + add}},
		"removed": {policies(12), policies(12), nil, []string{
			"firewall-cmd --permanent --delete-policy=slipway-input", "firewall-cmd --permanent --delete-policy=slipway-forward",
			"firewall-cmd " + strings.Replace(add, "--add", "--remove", 1),
		}},
		"removed again": {listing{}, listing{}, nil, nil},
	} {
		if diff := cmp.Diff(c.want, formatCommands(diffFirewalld(c.permanent, c.runtime, c.openings).commands)); diff != "" {
			t.Errorf("%s (-want +got):\n%s", name, diff)
		}
	}
}

func TestPodsGetAZoneUnlessTheyHaveOne(t *testing.T) {
	openings := openingsOf(rulesFor(t, "w-1", node.Firewalld))
	for zones, want := range map[string]bool{"public\n  sources: \n": true, "trusted\n  sources: 10.244.0.0/16\n": false} {
		commands := formatCommands(diffFirewalld(parseListing(zones), parseListing(zones), openings).commands)
		if slices.Contains(commands, "firewall-cmd --permanent --zone=slipway-pods --add-source=10.244.0.0/16") != want {
			t.Errorf("with %q, want a zone %t, got %q", zones, want, commands)
		}
	}
}
