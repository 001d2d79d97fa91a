package firewall

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"net"
	"slices"
	"strings"

	"golang.org/x/sync/errgroup"

	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/node/machine"
)

// firewalldPolicy is one of the two policies that hold Slipway's rules in firewalld. A policy applies to all zones,
// and moves no interface or address from its zone. Policies need firewalld 0.9.
// https://firewalld.org/documentation/man-pages/firewalld.policies.html
type firewalldPolicy struct {
	name      string
	direction direction
	egress    string // the ingress zone is always ANY
}

func firewalldPolicies() []firewalldPolicy {
	return []firewalldPolicy{{"slipway-input", input, "HOST"}, {"slipway-forward", forward, "ANY"}}
}

// firewalldEnabled reports whether firewalld runs, or will after a reboot.
func firewalldEnabled(ctx context.Context, _ machine.Machine) bool {
	_, err := machine.Output(ctx, nil, "systemctl", "is-enabled", "--quiet", "firewalld.service")
	return err == nil || firewalldRuns(ctx)
}

func firewalldRuns(ctx context.Context) bool {
	_, err := machine.Output(ctx, nil, "systemctl", "is-active", "--quiet", "firewalld.service")
	return err == nil
}

// compareFirewalld compares the permanent configuration, and the runtime one if firewalld runs.
func compareFirewalld(ctx context.Context, _ machine.Machine, openings []opening) (update, error) {
	if !firewalldRuns(ctx) {
		permanent, err := machine.Output(ctx, nil, "firewall-offline-cmd", "--list-all-policies")
		return diffFirewalld(parseListing(permanent), nil, openings), err
	}
	permanent, runtime, err := listBoth(ctx, "--list-all-policies")
	return diffFirewalld(permanent, runtime, openings), err
}

// listing is the output of firewall-cmd --list-all-…: the values of each setting, by zone or policy.
type listing map[string]map[string][]string

const richRules = "rich rules"

// listBoth returns firewalld's permanent and runtime configuration.
func listBoth(ctx context.Context, option string) (permanent, runtime listing, err error) {
	var saved string
	var g errgroup.Group
	g.Go(func() (err error) {
		defer exit.OnPanic()
		saved, err = machine.Output(ctx, nil, "firewall-cmd", "--permanent", option)
		return err
	})
	loaded, err := machine.Output(ctx, nil, "firewall-cmd", option)
	err = cmp.Or(g.Wait(), err)
	return parseListing(saved), parseListing(loaded), err
}

func parseListing(text string) listing {
	all, settings := listing{}, map[string][]string{}
	for line := range strings.Lines(text) {
		trimmed := strings.TrimSpace(line)
		switch key, values, _ := strings.Cut(trimmed, ":"); {
		case trimmed == "":
		case strings.HasPrefix(trimmed, "rule "):
			settings[richRules] = append(settings[richRules], trimmed)
		case line[0] == ' ':
			settings[key] = strings.Fields(values)
		default: // "public (active)"
			settings = map[string][]string{}
			all[strings.Fields(trimmed)[0]] = settings
		}
	}
	return all
}

// diffFirewalld returns the commands that give both configurations the openings. runtime is nil if firewalld does not
// run. Only a reload can add a policy at runtime. All later changes need none.
func diffFirewalld(permanent, runtime listing, openings []opening) (u update) {
	tool, current := []string{"firewall-cmd", "--permanent"}, runtime
	if runtime == nil {
		tool, current = []string{"firewall-offline-cmd"}, permanent
	}
	save := func(options ...string) { u.commands = append(u.commands, slices.Concat(tool, options)) }
	var live [][]string
	reload := false
	for _, p := range firewalldPolicies() {
		want, option := firewalldRules(openings, p.direction), "--policy="+p.name
		saved, loaded := permanent[p.name], runtime[p.name]
		u.have, u.want = append(u.have, p.describe(current[p.name][richRules])...), append(u.want, p.describe(want)...)
		if len(openings) == 0 {
			if saved != nil {
				save("--delete-policy=" + p.name)
			}
			for _, options := range richRuleOptions(loaded[richRules], nil) { // the empty policy goes with the next reload
				live = append(live, slices.Concat([]string{"firewall-cmd", option}, options))
			}
			continue
		}
		if saved == nil {
			save("--new-policy=" + p.name)
		}
		for _, zone := range [][2]string{{"ingress", "ANY"}, {"egress", p.egress}} {
			if !slices.Contains(saved[zone[0]+"-zones"], zone[1]) {
				save(option, "--add-"+zone[0]+"-zone="+zone[1])
			}
			reload = reload || !slices.Contains(loaded[zone[0]+"-zones"], zone[1])
		}
		for _, options := range richRuleOptions(saved[richRules], want) {
			save(slices.Concat([]string{option}, options)...)
		}
		for _, options := range richRuleOptions(loaded[richRules], want) {
			live = append(live, slices.Concat([]string{"firewall-cmd", option}, options))
		}
	}
	if reload {
		live = [][]string{{"firewall-cmd", "--reload"}}
	}
	if runtime != nil {
		u.commands = append(u.commands, live...)
	}
	return u
}

func (p firewalldPolicy) describe(rules []string) (out []string) {
	for _, rule := range slices.Sorted(slices.Values(rules)) {
		out = append(out, p.name+": "+rule)
	}
	return out
}

// richRuleOptions returns the options of at most two commands: one adds the missing rules, and one removes the others.
func richRuleOptions(have, want []string) (commands [][]string) {
	for _, part := range []struct {
		option string
		rules  []string
	}{{"--add-rich-rule=", without(want, have)}, {"--remove-rich-rule=", without(have, want)}} {
		for i, rule := range part.rules {
			part.rules[i] = part.option + rule
		}
		if len(part.rules) > 0 {
			commands = append(commands, part.rules)
		}
	}
	return commands
}

// firewalldRules returns the rich rules for one direction, in the form in which firewalld lists them.
func firewalldRules(openings []opening, d direction) (rules []string) {
	for _, o := range openings {
		if o.direction != d {
			continue
		}
		var matches []string
		for _, ports := range formatPorts(o.flow.Ports, "-") {
			matches = append(matches, fmt.Sprintf(" port port=%q protocol=%q", ports, o.flow.Protocol))
		}
		if o.flow.Protocol == "" {
			matches = []string{""}
		} else if len(matches) == 0 {
			matches = []string{fmt.Sprintf(` protocol value="%d"`, protocolNumber(o.flow.Protocol))}
		}
		for _, peer := range o.peers {
			rule := "rule"
			if peer.IsValid() {
				rule += fmt.Sprintf(" family=%q %s address=%q", map[bool]string{true: "ipv4", false: "ipv6"}[peer.Addr().Is4()],
					map[bool]string{true: "destination", false: "source"}[o.toPeers], formatPrefix(peer))
			}
			for _, match := range matches {
				rules = append(rules, rule+match+" accept")
			}
		}
	}
	slices.Sort(rules)
	return slices.Compact(rules)
}

// unsavedInFirewalld lists what a reload would close, because only the runtime configuration allows it. SSH may depend
// on it.
func unsavedInFirewalld(ctx context.Context, m machine.Machine) (lost []string, err error) {
	permanent, runtime, err := listBoth(ctx, "--list-all-zones")
	for _, zone := range slices.Sorted(maps.Keys(runtime)) {
		for _, key := range []string{"services", "ports", "protocols", "sources", "forward-ports", "interfaces", richRules} {
			for _, value := range without(runtime[zone][key], permanent[zone][key]) {
				if key == richRules && !strings.Contains(value, " accept") || key == "interfaces" && isOfNetworkManager(m, value) {
					continue
				}
				lost = append(lost, value+" in zone "+zone)
			}
		}
	}
	return lost, err
}

// isOfNetworkManager reports whether NetworkManager puts the interface back into its zone after a reload.
func isOfNetworkManager(m machine.Machine, name string) bool {
	link, err := net.InterfaceByName(name)
	return err == nil && m.Field(fmt.Sprint("/run/NetworkManager/devices/", link.Index), "managed=") == "true"
}

// guardReload returns an error if a reload of firewalld would close anything.
func guardReload(ctx context.Context, m machine.Machine) error {
	lost, err := unsavedInFirewalld(ctx, m)
	if err != nil || len(lost) == 0 {
		return err
	}
	return fmt.Errorf("firewalld must be reloaded, which would close what is not saved: %s; "+
		"save it with firewall-cmd --runtime-to-permanent, or drop it with firewall-cmd --reload", strings.Join(lost, ", "))
}
