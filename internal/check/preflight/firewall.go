package preflight

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"unicode"

	"github.com/slipway/slipway/internal/base/sanitize"
	"github.com/slipway/slipway/internal/config"
)

// firewall reports packet filters that would break the cluster. A member only gets warnings, because the apply may be
// the repair of something else.
func (j *judge) firewall() {
	facts, c := j.machine.Facts.Firewall, j.cluster
	report := j.fail
	if j.ours {
		report = j.warn
	}
	commandsShown := false
	for _, b := range facts.Blocks {
		// In these modes flannel appends its own rules to that chain. Another pod network has other interfaces.
		acceptsItself := (b.Chain == "ip filter FORWARD" || b.Chain == "ip6 filter FORWARD") && b.Rule == "" && b.Tool == "" && c.Network.Proxy != "nftables"
		if b.Routed && (acceptsItself || !c.Network.HasFlannel()) {
			continue
		}
		flows := sanitize.Line(strings.Join(b.Flows, ", "))
		switch {
		case b.Tool == "" || len(facts.Commands) == 0:
			report("run this on the machine, and add the same to the rules that it loads on boot:"+script(b.Remedy),
				"its firewall drops the cluster's packets (%s): %s of %s",
				flows, sanitize.Line(cmp.Or(b.Rule, "policy drop")), sanitize.Line(b.Chain))
		case !commandsShown:
			commandsShown = true
			report("remove manage = false from the firewall block, or run this on the machine:"+script(facts.Commands),
				"%s drops the cluster's packets (%s)", sanitize.Line(string(b.Tool)), flows)
		}
	}
	if len(facts.Commands) > 0 && !commandsShown && !j.ours {
		j.warn("unless your own rules do the same, run this on the machine:"+script(facts.Commands),
			"its firewall lacks the rules that Slipway would add")
	}
	if len(facts.Unsaved) > 0 {
		j.fail("save it with firewall-cmd --runtime-to-permanent, or drop it with firewall-cmd --reload",
			"firewalld must be reloaded once, which would close what is not saved: %s",
			sanitize.Line(strings.Join(facts.Unsaved, ", ")))
	}
	if len(facts.Tools) > 0 && !c.Network.Pods.IsValid() {
		j.warn("write the range of your pod network as pods in the network block",
			"its firewall gets no rules for pods, because their addresses are unknown")
	}
	// With IPv6, the kernel often prefers an address from SLAAC. etcd compares the source with the peer's certificate.
	n, declared := j.machine.Node, j.machine.Node.AddressFor(facts.Source)
	isMember := n.Address.Is6() && declared == n.Address && n.Role == config.ControlPlane && len(c.ControlPlanes()) > 1
	if facts.Source.IsValid() && (j.othersFilter || isMember) {
		admit := "their firewalls admit"
		if isMember {
			admit = "etcd admits"
		}
		report(fmt.Sprintf("give the node the address %s, or give the machine's routes to the others src %s", facts.Source, declared),
			"it reaches the other machines from %s, and %s only %s", facts.Source, admit, declared)
	}
}

// filtersBySource reports whether any machine admits only the declared addresses to the cluster's ports.
func filtersBySource(c *config.Cluster, machines []Machine) bool {
	return c.Firewall.Restrict || !c.Firewall.Unmanaged &&
		slices.ContainsFunc(machines, func(m Machine) bool { return len(m.Facts.Firewall.Tools) > 0 })
}

// script returns commands as indented lines, each after a line break.
func script(commands []string) string {
	var out strings.Builder
	for _, command := range commands {
		out.WriteString("\n    " + strings.Map(func(r rune) rune {
			if !unicode.IsPrint(r) {
				return -1
			}
			return r
		}, command))
	}
	return out.String()
}
