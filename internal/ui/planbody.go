package ui

import (
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/plan"
	"github.com/slipway/slipway/internal/ui/look"
)

// few is the most creations of one kind that a plan lists one by one.
const few = 3

// body writes a node's changes in the order in which they would be made; creations of a kind that are many
// are summed up where the first of them stands.
func (w *planWriter) body(n plan.Node) {
	if n.Removed {
		w.removal(n)
	}
	many := map[node.ResourceKind][]node.Change{}
	for _, c := range n.Changes {
		if kind := c.ID.Kind(); c.Action == node.Create {
			many[kind] = append(many[kind], c)
		}
	}
	for _, c := range n.Changes {
		kind := c.ID.Kind()
		of := many[kind]
		if c.Action != node.Create || w.full || len(of) <= few {
			w.change(n.Name, c)
			continue
		}
		if c.ID == of[0].ID {
			w.hidden = true
			head := fmt.Sprintf("  %s %-12s", w.sign(node.Create), look.Plural(len(of), string(kind)))
			w.printf("%s %s\n", head, w.Dim.Render(w.TrimEnd(names(kind, of), w.width-18)))
		}
	}
}

// removal writes what happens to a node that is no longer declared.
func (w *planWriter) removal(n plan.Node) {
	does := "drained, deleted from the cluster, cleaned"
	if n.Unreachable {
		does = "it does not answer, and is deleted from the cluster as dead"
	}
	w.printf("  %s no longer declared: %s\n", w.sign(node.Delete), does)
	for _, claim := range n.StrandedClaims {
		w.printf("  %s claim %s is stranded: its volume stays on this machine\n", w.sign(node.Delete), look.OneLine(claim))
	}
	for _, pod := range n.LostPods {
		w.printf("  %s pod %s is deleted, and no controller creates it again\n", w.sign(node.Delete), look.OneLine(pod))
	}
}

// change writes one change with its diff.
func (w *planWriter) change(of string, c node.Change) {
	kind, name := c.ID.Kind(), c.ID.Name()
	line := fmt.Sprintf("  %s %s", w.sign(c.Action), kind)
	if name != "" {
		line += " " + look.Clean(name)
	}
	switch c.Action {
	case node.Start, node.Restart, node.Delete:
		line += w.Dim.Render("  " + string(c.Action))
	}
	before, after := shorten(c.Before), shorten(c.After)
	multiline := strings.Contains(before+after, "\n")
	if !multiline && c.Action == node.Update && before+after != "" {
		line += "  " + w.Dim.Render(orNone(before)+" "+w.To+" ") + orNone(after)
	}
	w.printf("%s\n", line)
	if c.Reason != "" {
		w.printf("      %s\n", w.Dim.Render(look.OneLine(c.Reason)))
	}
	if !multiline || c.Action != node.Update && !w.full && kind != node.KindFirewall {
		return
	}
	if words, ok := pemWords(c.Before, c.After, w.To); ok {
		for _, line := range words {
			w.printf("      %s\n", look.Clean(line))
		}
		return
	}
	w.diff(of, before, after)
}

// objects writes changes to the cluster's API.
func (w *planWriter) objects(title string, objects []plan.Object) {
	if len(objects) == 0 {
		return
	}
	w.printf("\n%s\n", w.Bold.Render(title))
	var created []node.Change
	for _, o := range objects {
		c := node.Change{ID: node.ResourceID(o.ID), Action: o.Action, Before: o.Before, After: o.After, Reason: o.Reason}
		if o.Action == node.Create && !w.full {
			created = append(created, c)
			continue
		}
		w.change("the cluster", c)
	}
	if len(created) <= few {
		for _, c := range created {
			w.change("the cluster", c)
		}
		return
	}
	w.hidden = true
	w.printf("  %s %-12s %s\n", w.sign(node.Create), look.Plural(len(created), "object"),
		w.Dim.Render(w.TrimEnd(kinds(created), w.width-18)))
}

func (w *planWriter) sign(a node.Action) string {
	switch a {
	case node.Create, node.Start:
		return w.Good.Render("+")
	case node.Delete:
		return w.Bad.Render("-")
	case node.Restart:
		return w.Accent.Render(w.Restart)
	}
	return w.Warn.Render("~")
}

// names says which changes of a kind there are: files by directory, others by their short names.
func names(kind node.ResourceKind, changes []node.Change) string {
	if kind == node.KindFile {
		return tally(changes, func(c node.Change) string { return path.Dir(c.ID.Name()) })
	}
	var out []string
	for _, c := range changes {
		name := c.ID.Name()
		if kind == node.KindBinary || kind == node.KindImage {
			name = path.Base(name)
		}
		out = append(out, look.Clean(name))
	}
	return strings.Join(out, ", ")
}

// kinds is "4 ClusterRole, 2 ConfigMap": Kubernetes kinds are names, and have no plural here.
func kinds(changes []node.Change) string {
	return tally(changes, func(c node.Change) string { return string(c.ID.Kind()) })
}

// tally counts changes by key, most first.
func tally(changes []node.Change, key func(node.Change) string) string {
	n := map[string]int{}
	var keys []string
	for _, c := range changes {
		k := look.Clean(key(c))
		if n[k]++; n[k] == 1 {
			keys = append(keys, k)
		}
	}
	slices.SortStableFunc(keys, func(a, b string) int { return n[b] - n[a] })
	var out []string
	for _, k := range keys {
		out = append(out, fmt.Sprintf("%d %s", n[k], k))
	}
	return strings.Join(out, ", ")
}

func orNone(s string) string {
	if s == "" {
		return "(none)"
	}
	return look.OneLine(s)
}
