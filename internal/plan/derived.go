package plan

import (
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/node"
)

// WithoutDerived returns a copy of p without what only follows from the rest: digests, UIDs, Slipway's copies of the cluster
// file, and what [Plan.Restarts] says already. It leaves the user's manifests and charts as they are.
func (p *Plan) WithoutDerived() (short *Plan, isShorter bool) {
	short, f := new(*p), p.newFilter()
	short.Nodes, short.Objects = slices.Clone(p.Nodes), nil
	for i, n := range short.Nodes {
		short.Nodes[i].Changes = nil
		for _, c := range n.Changes {
			if c, stays := f.change(c, n.Added); stays {
				short.Nodes[i].Changes = append(short.Nodes[i].Changes, c)
			}
		}
	}
	for _, o := range p.Objects {
		c, stays := f.change(node.Change{ID: node.ResourceID(o.ID), Action: o.Action, Before: o.Before, After: o.After, Reason: o.Reason}, false)
		if o.Before, o.After = c.Before, c.After; stays {
			short.Objects = append(short.Objects, o)
		}
	}
	return short, f.hasDropped
}

// filter drops what is derived.
type filter struct {
	told           map[string]bool // the images and flags in [Plan.Restarts]
	changesVersion bool
	changesNodes   bool // the cluster gains or loses machines
	hasDropped     bool
}

func (p *Plan) newFilter() *filter {
	f := &filter{told: map[string]bool{}, changesVersion: p.From != ""}
	f.changesNodes = slices.ContainsFunc(p.Nodes, func(n Node) bool { return n.Added || n.Removed })
	for _, r := range p.Restarts {
		f.told["image: "+r.From], f.told["image: "+r.To] = true, true
		for _, flag := range r.Flags {
			f.told[flag.Before], f.told[flag.After] = true, true
		}
	}
	delete(f.told, "")
	return f
}

var (
	digestValue = regexp.MustCompile(`^(hmac-)?sha256:[0-9a-f]+$`)
	derivedLine = regexp.MustCompile(`^(uid|slipway\.dev/inputs|deprecated\.daemonset\.template\.generation|# With settings of the cluster file): `)
)

// change returns c without derived values. stays is false if nothing else is left.
func (f *filter) change(c node.Change, isOfNewMachine bool) (_ node.Change, stays bool) {
	before, after := f.lines(c.Before), f.lines(c.After)
	isDerived := !isOfNewMachine && f.isDerived(c) || c.Action == node.Update && c.Before != c.After && before == after && before != ""
	f.hasDropped = f.hasDropped || isDerived || before != c.Before || after != c.After
	c.Before, c.After = before, after
	return c, !isDerived
}

func (f *filter) lines(text string) string {
	if digestValue.MatchString(text) {
		return ""
	}
	var kept strings.Builder
	for line := range strings.Lines(text) {
		if bare := strings.TrimPrefix(strings.TrimSpace(line), "- "); !f.told[bare] && !derivedLine.MatchString(bare) {
			kept.WriteString(line)
		}
	}
	return kept.String()
}

func (f *filter) isDerived(c node.Change) bool {
	_, isUsers := node.UserImage(c.ID)
	switch c.ID.Kind() {
	case node.KindUnit:
		return c.Action == node.Restart && strings.HasPrefix(c.Reason, "inputs changed")
	case node.KindBinary, node.KindImage:
		return f.changesVersion && !isUsers
	case node.KindFirewall:
		return f.changesNodes && c.Action == node.Update
	case node.KindFile:
		if path.Dir(c.ID.Name()) == layout.Balancer {
			return f.changesNodes
		}
	}
	return c.Action == node.Update && slices.Contains(copiesOfFile(), string(c.ID))
}

// copiesOfFile returns the files and objects in which Slipway repeats the cluster file for its own programs.
func copiesOfFile() []string {
	return []string{
		"file " + layout.Settings + "/backup.json",
		"ConfigMap kube-system/" + layout.DeclarationConfigMap,
		"ConfigMap kube-system/slipway-inventory",
	}
}
