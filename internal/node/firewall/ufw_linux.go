package firewall

import (
	"context"
	"net/netip"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/util/version"

	"github.com/slipway/slipway/internal/node/machine"
)

// ufwComment marks Slipway's rules.
const ufwComment = "slipway"

func ufwEnabled(_ context.Context, m machine.Machine) bool {
	return strings.EqualFold(strings.Trim(m.Field("/etc/ufw/ufw.conf", "ENABLED="), `"'`), "yes")
}

// compareUFW works whether ufw is enabled or not.
func compareUFW(ctx context.Context, m machine.Machine, openings []opening) (update, error) {
	added, err := machine.Output(ctx, nil, "ufw", "show", "added")
	if err != nil {
		return update{}, err
	}
	if strings.Contains(m.Field("/etc/default/ufw", "DEFAULT_OUTPUT_POLICY="), "ACCEPT") {
		openings = slices.DeleteFunc(openings, func(o opening) bool { return o.direction == output })
	}
	for i, o := range openings {
		if o.flow.Protocol == "vrrp" && !ufwKnowsVRRP(ctx) {
			openings[i].flow.Protocol = "" // the load balancers then trust each other entirely
		}
	}
	return diffUFW(added, ufwRules(openings)), nil
}

// ufwKnowsVRRP is false for ufw before 0.36.2, which Ubuntu 22.04 has.
func ufwKnowsVRRP(ctx context.Context) bool {
	said, err := machine.Output(ctx, nil, "ufw", "version")
	number, _, _ := strings.Cut(strings.TrimPrefix(said, "ufw "), "\n")
	v, unreadable := version.ParseGeneric(number)
	return err == nil && unreadable == nil && v.AtLeast(version.MustParseGeneric("0.36.2"))
}

// ufwRules returns one rule for each peer and protocol, in the form that "ufw show added" prints. A port or range
// that is open to any address gets a rule of its own: the owner's "ufw deny" replaces only a rule with the same ports.
func ufwRules(openings []opening) (rules []string) {
	type match struct {
		direction direction
		toPeer    bool
		peer      netip.Prefix
		protocol  string
	}
	ports := map[match][][2]int{}
	for _, o := range openings {
		for _, peer := range o.peers {
			key := match{o.direction, o.toPeers, peer, o.flow.Protocol}
			ports[key] = append(ports[key], o.flow.Ports...)
		}
	}
	for key, ranges := range ports {
		if _, all := ports[match{key.direction, key.toPeer, key.peer, ""}]; all && key.protocol != "" {
			continue
		}
		slices.SortFunc(ranges, func(a, b [2]int) int { return a[0] - b[0] })
		each := formatPorts(slices.Compact(ranges), ":")
		list := strings.Join(each, ",")
		rule := map[direction]string{input: "allow", forward: "route allow", output: "allow out"}[key.direction]
		switch {
		case !key.peer.IsValid():
			for _, port := range each {
				rules = append(rules, rule+" "+port+"/"+key.protocol)
			}
			continue
		case key.toPeer:
			rule += " to " + formatPrefix(key.peer)
		case list != "":
			rule += " from " + formatPrefix(key.peer) + " to any"
		default:
			rule += " from " + formatPrefix(key.peer)
		}
		if list != "" {
			rule += " port " + list
		}
		if key.protocol != "" {
			rule += " proto " + key.protocol
		}
		rules = append(rules, rule)
	}
	slices.Sort(rules)
	return rules
}

// diffUFW compares the output of "ufw show added" with the wanted rules. A rule of the owner's for the same packets
// stays as it is, whatever its action: ufw would overwrite it, and [Remove] would then delete it.
func diffUFW(added string, wanted []string) (u update) {
	var owners []string
	for line := range strings.Lines(added) {
		rule, isRule := strings.CutPrefix(strings.TrimSpace(line), "ufw ")
		rule, comment, _ := strings.Cut(rule, " comment ")
		switch {
		case !isRule:
		case comment == "'"+ufwComment+"'":
			u.have = append(u.have, rule)
		default:
			owners = append(owners, asAllowRule(rule))
		}
	}
	slices.Sort(u.have)
	u.want = without(wanted, owners)
	for _, rule := range without(u.want, u.have) {
		// A rule for members goes before the owner's denials. One for any address must not overrule them.
		verb := "prepend"
		if !strings.Contains(rule, " from ") && !strings.Contains(rule, " to ") {
			verb = ""
		}
		u.commands = append(u.commands, append(ufwCommand(verb, rule), "comment", ufwComment))
	}
	for _, rule := range without(u.have, u.want) { // last, so that no connection finds a gap
		u.commands = append(u.commands, ufwCommand("delete", rule))
	}
	return u
}

// asAllowRule returns the rule that allows the packets which rule matches, and does not log them.
func asAllowRule(rule string) string {
	words := slices.DeleteFunc(strings.Fields(rule), func(w string) bool { return w == "log" || w == "log-all" })
	if i := slices.IndexFunc(words, func(w string) bool { return w != "route" }); i >= 0 {
		words[i] = "allow"
	}
	return strings.Join(words, " ")
}

func ufwCommand(verb, rule string) []string {
	if rest, routed := strings.CutPrefix(rule, "route "); routed {
		return strings.Fields("ufw route " + verb + " " + rest)
	}
	return strings.Fields("ufw " + verb + " " + rule)
}
