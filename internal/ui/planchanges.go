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

const (
	few        = 3  // the most changes of one kind that a short plan lists one by one
	mostGroups = 10 // of machines, in a short plan
)

// changes writes what changes on the machines and in the API.
func (w *planWriter) changes(p *plan.Plan) {
	if !w.full {
		short, isShorter := p.WithoutDerived()
		p, w.hidden = short, w.hidden || isShorter
	}
	groups := w.groups(p.Nodes)
	for i, g := range groups {
		if i == mostGroups && !w.full {
			w.hidden = true
			w.printf("\n%s\n", w.Dim.Render(fmt.Sprintf("%s and %d more groups of machines", w.Cut, len(groups)-i)))
			break
		}
		w.printf("\n")
		w.item("", w.Bold.Render("On "+w.names(g.nodes)))
		w.WriteString(g.text)
	}
	w.objects("Cluster objects", p.Objects)
	w.charts(p.Charts)
	w.objects("Your manifests", p.Manifests)
}

// group is the text of the changes that exactly these nodes share.
type group struct {
	nodes []string
	text  string
}

// groups puts each change under all nodes that it is the same on.
func (w *planWriter) groups(nodes []plan.Node) (groups []group) {
	var texts []string
	on := map[string][]string{}
	for _, n := range nodes {
		for _, text := range w.textsOf(n) {
			if on[text] == nil {
				texts = append(texts, text)
			}
			on[text] = append(on[text], n.Name)
		}
	}
	at := map[string]int{}
	for _, text := range texts {
		key := fmt.Sprint(on[text])
		if _, known := at[key]; !known {
			at[key], groups = len(groups), append(groups, group{nodes: on[text]})
		}
		groups[at[key]].text += text
	}
	return groups
}

// render returns what write writes.
func (w *planWriter) render(write func(*planWriter)) string {
	part := &planWriter{Look: w.Look, width: w.width, wraps: w.wraps, full: w.full, redact: w.redact}
	write(part)
	w.hidden = w.hidden || part.hidden
	return part.String()
}

// textsOf returns the text of each change of n, in their order. In a short plan, many of one kind stand together.
func (w *planWriter) textsOf(n plan.Node) (texts []string) {
	switch {
	case n.Removed:
		return []string{w.render(func(w *planWriter) { w.removal(n) })}
	case n.Added && !w.full && len(n.Changes) > 0:
		return []string{w.render(func(w *planWriter) { w.addition(n) })}
	}
	alike := map[string][]node.Change{}
	keyOf := func(c node.Change) string { return fmt.Sprint(c.ID.Kind(), " ", c.Action) }
	for _, c := range n.Changes {
		if c.Action == node.Create && c.ID.Kind() != node.KindFirewall || c.Reason == "" && isProgram(c) {
			alike[keyOf(c)] = append(alike[keyOf(c)], c)
		}
	}
	for _, c := range n.Changes {
		switch many := alike[keyOf(c)]; {
		case w.full || len(many) <= few || !slices.ContainsFunc(many, func(o node.Change) bool { return o.ID == c.ID }):
			texts = append(texts, w.render(func(w *planWriter) { w.change(c) }))
		case c.ID == many[0].ID:
			texts = append(texts, w.render(func(w *planWriter) { w.many(c.Action, string(c.ID.Kind()), len(many), shortNames(many)) }))
		}
	}
	if bytes := toSend(n.Changes); bytes > 0 && w.full {
		texts = append(texts, "    "+w.Dim.Render(look.Bytes(bytes)+" to send")+"\n")
	}
	return texts
}

func isProgram(c node.Change) bool {
	return c.ID.Kind() == node.KindBinary || c.ID.Kind() == node.KindImage
}

// addition writes what a new machine gets. It names only what the machine loses.
func (w *planWriter) addition(n plan.Node) {
	w.hidden = true
	w.item("  "+w.sign(node.Create)+" ", "installed as a "+n.Role+w.Dim.Render(", with "+look.Bytes(toSend(n.Changes))+" to send"))
	for _, c := range n.Changes {
		if c.Action == node.Delete || c.Action == node.Update && c.ID.Kind() != node.KindSysctl && c.ID.Kind() != node.KindDir {
			w.change(c)
		}
	}
}

// removal writes what happens to a node that is no longer declared.
func (w *planWriter) removal(n plan.Node) {
	does := "drained, deleted from the cluster, cleaned"
	if n.Unreachable {
		does = "it does not answer, and is deleted from the cluster as dead"
	}
	before := "  " + w.sign(node.Delete) + " "
	w.item(before, "no longer declared: "+does)
	for _, claim := range n.StrandedClaims {
		w.item(before, "claim "+look.OneLine(claim)+" is stranded: its volume stays on this machine")
	}
	for _, pod := range n.LostPods {
		w.item(before, "pod "+look.OneLine(pod)+" is deleted, and no controller creates it again")
	}
}

// toSend is the bytes of all blobs that the changes need, each counted once.
func toSend(changes []node.Change) int64 {
	var n int64
	seen := map[string]bool{}
	for _, c := range changes {
		for _, b := range c.Blobs {
			if !seen[b.Digest] {
				seen[b.Digest] = true
				n += b.Size
			}
		}
	}
	return n
}

// many writes one line for count changes.
func (w *planWriter) many(a node.Action, noun string, count int, which string) {
	w.hidden = true
	w.printf("  %s %-12s %s\n", w.sign(a), look.Plural(count, noun), w.Dim.Render(w.TrimEnd(which, w.width-18)))
}

// change writes one change with its diff.
func (w *planWriter) change(c node.Change) {
	line := strings.TrimSpace(string(c.ID.Kind()) + " " + look.Clean(c.ID.Name()))
	switch c.Action {
	case node.Start, node.Restart, node.Delete:
		line += w.Dim.Render("  " + string(c.Action))
	}
	before, after := shorten(c.Before), shorten(c.After)
	multiline := strings.Contains(before+after, "\n")
	if !multiline && c.Action == node.Update && before+after != "" {
		line += "  " + w.Dim.Render(orNone(before)+" "+w.To+" ") + orNone(after)
	}
	w.item("  "+w.sign(c.Action)+" ", line)
	if c.Reason != "" {
		w.item("      ", w.Dim.Render(look.OneLine(c.Reason)))
	}
	if !multiline || c.Action != node.Update && !w.full && c.ID.Kind() != node.KindFirewall {
		return
	}
	if words, ok := pemWords(c.Before, c.After, w.To); ok {
		for _, line := range words {
			w.item("      ", look.Clean(line))
		}
		return
	}
	if c.ID.Kind() == node.KindFile || c.ID.Kind() == node.KindFirewall { // their context differs between machines
		w.diff(before, after, 0)
	} else {
		w.diff(before, after, 2)
	}
}

// objects writes changes to the cluster's API.
func (w *planWriter) objects(title string, objects []plan.Object) {
	if len(objects) == 0 {
		return
	}
	w.title(title)
	var created []node.Change
	for _, o := range objects {
		c := node.Change{ID: node.ResourceID(o.ID), Action: o.Action, Before: o.Before, After: o.After, Reason: o.Reason}
		if o.Action == node.Create && !w.full {
			created = append(created, c)
			continue
		}
		w.change(c)
	}
	if len(created) > few {
		w.many(node.Create, "object", len(created), tally(created, func(c node.Change) string { return string(c.ID.Kind()) }))
		return
	}
	for _, c := range created {
		w.change(c)
	}
}

// shortNames says which changes of one kind there are: files by directory, others by their short names.
func shortNames(changes []node.Change) string {
	if changes[0].ID.Kind() == node.KindFile {
		return tally(changes, func(c node.Change) string { return path.Dir(c.ID.Name()) })
	}
	var out []string
	for _, c := range changes {
		name := c.ID.Name()
		if isProgram(c) {
			name = path.Base(name)
		}
		out = append(out, look.Clean(name))
	}
	return strings.Join(out, ", ")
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

// charts writes the changes of Helm releases.
func (w *planWriter) charts(charts []plan.Chart) {
	for _, c := range charts {
		versions := slices.DeleteFunc(slices.Compact([]string{c.From, c.To}), func(v string) bool { return v == "" })
		title := fmt.Sprintf("Chart %s: %s %s", c.Release, c.Action, strings.Join(versions, " "+w.To+" "))
		if c.Status != "" && c.Status != "deployed" {
			title += fmt.Sprintf(" (revision %d is %s)", c.Revision, c.Status)
		}
		if len(c.Objects) == 0 {
			w.printf("\n%s\n  %s\n", w.Bold.Render(look.Clean(title)), w.Dim.Render("no object changes"))
		}
		w.objects(look.Clean(title), c.Objects)
		if len(c.Hooks) > 0 {
			w.printf("  %s\n", w.Dim.Render("hooks: "+look.Clean(strings.Join(c.Hooks, ", "))))
		}
	}
}
