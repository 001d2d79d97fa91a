package plan

import (
	"fmt"
	"path"
	"slices"
	"strings"
)

// A verb has the forms for what a plan will do, and for what it has done.
type verb struct{ will, did string }

// Intent returns one sentence that says what p does, such as "upgrade 5 nodes from Kubernetes 1.37.3 to 1.37.4.".
func (p *Plan) Intent() string { return p.summarize(func(v verb) string { return v.will }) }

// Outcome is like [Plan.Intent] for a plan that was applied: "Upgraded 5 nodes from Kubernetes 1.37.3 to 1.37.4.".
func (p *Plan) Outcome() string {
	text := p.summarize(func(v verb) string { return v.did })
	return strings.ToUpper(text[:1]) + text[1:]
}

func (p *Plan) summarize(form func(verb) string) string {
	var parts []string
	say := func(when bool, v verb, format string, args ...any) {
		if when {
			parts = append(parts, form(v)+" "+fmt.Sprintf(format, args...))
		}
	}
	added := p.nodesThat(func(n Node) bool { return n.Added })
	removed := p.nodesThat(func(n Node) bool { return n.Removed })
	short, _ := p.WithoutDerived()
	changed := short.nodesThat(func(n Node) bool { return !n.Added && len(n.Changes) > 0 })
	var restarted []string
	for _, r := range p.Restarts {
		if changed = append(changed, r.Nodes...); !slices.Contains(restarted, path.Base(r.Name)) {
			restarted = append(restarted, path.Base(r.Name))
		}
	}
	changed = slices.Compact(slices.Sorted(slices.Values(changed)))
	change := verb{"change", "changed"}
	switch {
	case p.Creates:
		say(true, verb{"create", "created"}, "a cluster of %s with Kubernetes %s", count(len(p.Nodes), "node"), p.Kubernetes)
	case p.From != "" && p.GoesBack:
		say(true, verb{"roll back", "rolled back"}, "%s from Kubernetes %s to %s", count(len(changed), "node"), p.From, p.Kubernetes)
	case p.From != "":
		say(true, verb{"upgrade", "upgraded"}, "%s from Kubernetes %s to %s", count(len(changed), "node"), p.From, p.Kubernetes)
	default:
		say(len(changed) > 0, change, "%s", Names(changed))
		say(len(short.Objects) > 0, change, "%s of the cluster", count(len(short.Objects), "object"))
	}
	say(len(added) > 0 && !p.Creates, verb{"add", "added"}, "%s", Names(added))
	say(len(removed) > 0, verb{"remove", "removed"}, "%s", Names(removed))
	say(len(p.Charts) > 0, change, "%s", count(len(p.Charts), "chart"))
	say(len(p.Manifests) > 0, change, "%s of your manifests", count(len(p.Manifests), "object"))
	say(len(restarted) > 0 && p.From == "", verb{"restart", "restarted"}, "%s", Names(restarted))
	say(len(parts) == 0, verb{"update", "updated"}, "Slipway's own files and records")
	return strings.Join(parts, "; ") + "."
}

func (p *Plan) nodesThat(test func(Node) bool) (names []string) {
	for _, n := range p.Nodes {
		if test(n) {
			names = append(names, n.Name)
		}
	}
	return names
}

func count(n int, noun string) string {
	if n != 1 {
		noun += "s"
	}
	return fmt.Sprint(n, " ", noun)
}
