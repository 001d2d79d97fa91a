package ui

import (
	"fmt"
	"io"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/plan"
	"github.com/slipway/slipway/internal/ui/look"
)

// Plan prints a plan as text or as JSON. Unless full is set, the text summarizes many creations of one kind, and truncates
// long diffs. It always lists each update and deletion.
func (o *Output) Plan(planned *plan.Plan, full bool) error {
	p := new(*planned)
	p.Steps, p.Warnings, p.Risks = o.steps(p.Steps), o.texts(p.Warnings), o.risks(p.Risks)
	if o.format == JSON {
		return o.document(p)
	}
	_, err := io.WriteString(look.NewSafeWriter(o.out.W), planText(o.out, p, full))
	return err
}

func planText(s look.Stream, p *plan.Plan, full bool) string {
	width, _ := s.Size()
	w := &planWriter{Look: s.Look, width: width, full: full, seen: map[string]string{}}
	for _, warning := range p.Warnings {
		w.printf("%s %s\n", s.Warn.Bold(true).Render(s.Alert), s.Warn.Render(look.Clean(warning)))
	}
	if p.Empty() {
		w.printf("%s No changes: %s is as declared, %s, Kubernetes %s.\n",
			s.Good.Render(s.OK), s.Bold.Render(p.Cluster), look.Plural(len(p.Nodes), "node"), p.Kubernetes)
		w.site(p)
		return w.String()
	}
	w.printf("%s %s %s Kubernetes %s\n", s.Bold.Render("Plan for"), s.Bold.Render(p.Cluster), s.Dot, p.Kubernetes)
	for _, group := range w.groups(p.Nodes) {
		w.nodes(group)
	}
	w.objects("Cluster objects", p.Objects)
	w.charts(p.Charts)
	w.objects("Your manifests", p.Manifests)
	w.programs(p.Programs)
	w.steps(p)
	w.site(p)
	w.printf("\n%s\n", summary(p))
	if w.hidden {
		w.printf("%s\n", s.Dim.Render("Add --full to see every change and whole diffs."))
	}
	return w.String()
}

// site writes which workers are held back, and what the loss of a zone would take.
func (w *planWriter) site(p *plan.Plan) {
	for _, h := range p.Held {
		w.printf("\n%s %s\n", w.Bold.Render("Held at Kubernetes "+look.Clean(h.Kubernetes)+":"), look.Clean(strings.Join(h.Nodes, ", ")))
	}
	w.WriteString(zoneLosses(w.Look, p.Zones))
}

// DryRun prints the table of steps to stdout. JSON also has the risks and the warnings.
func (o *Output) DryRun(steps []plan.Step, risks []plan.Risk, warnings []string) error {
	shown := struct {
		Steps    []plan.Step `json:"steps"`
		Risks    []plan.Risk `json:"risks,omitempty"`
		Warnings []string    `json:"warnings,omitempty"`
	}{append([]plan.Step{}, o.steps(steps)...), o.risks(risks), o.texts(warnings)}
	return o.Value(shown, func(out io.Writer) error {
		w := &planWriter{Look: o.out.Look}
		w.steps(&plan.Plan{Steps: shown.Steps})
		_, err := io.WriteString(out, w.String())
		return err
	})
}

// risks returns risks as they are printed.
func (o *Output) risks(risks []plan.Risk) []plan.Risk {
	out := slices.Clone(risks)
	for i, r := range out {
		out[i].Text, out[i].Remedy = o.Call.Text(r.Text), o.Call.Text(r.Remedy)
	}
	return out
}

// steps returns steps as they are printed.
func (o *Output) steps(steps []plan.Step) []plan.Step {
	out := slices.Clone(steps)
	for i, s := range out {
		out[i].Does = o.Call.Text(s.Does)
	}
	return out
}

// Steps prints the table of steps that [Output.Plan] shows, for a command that is about to ask for confirmation. It
// writes to stderr, like the question. It prints nothing if the format is JSON.
func (o *Output) Steps(steps []plan.Step) error {
	if o.format == JSON {
		return nil
	}
	w := &planWriter{Look: o.err.Look}
	w.steps(&plan.Plan{Steps: o.steps(steps)})
	_, err := io.WriteString(look.NewSafeWriter(o.err.W), w.String()+"\n")
	return err
}

// steps writes the steps of p as a table, with their estimated durations.
func (w *planWriter) steps(p *plan.Plan) {
	if len(p.Steps) == 0 {
		return
	}
	head := "In this order"
	if p.From != "" {
		head = fmt.Sprintf("From Kubernetes %s to %s, in this order", p.From, p.Kubernetes)
	}
	w.printf("\n%s\n", w.Bold.Render(head))
	var whole time.Duration
	var rows [][]string
	for i, stage := range p.Steps {
		rows = append(rows, []string{fmt.Sprintf("%d.", i+1), stage.Name, look.Clean(strings.Join(stage.Nodes, ", ")), look.Clean(stage.Does), about(stage)})
		whole += time.Duration(stage.Estimate * float64(time.Second))
	}
	w.WriteString(w.Table([]string{"", "step", "nodes", "what", "takes"}, rows))
	// A stage that never ran here may be the longest, so a sum without it would mislead.
	if !slices.ContainsFunc(p.Steps, func(s plan.Step) bool { return s.Estimate == 0 }) {
		w.printf("%s\n", w.Dim.Render("About "+whole.Round(time.Second).String()+" in all, as measured on this cluster."))
	}
}

// about is how long a stage took when it was last measured.
func about(s plan.Step) string {
	if s.Estimate == 0 {
		return ""
	}
	return "~" + time.Duration(s.Estimate*float64(time.Second)).Round(time.Second).String()
}

// summary is the plan in one line.
func summary(p *plan.Plan) string {
	var all []node.Change
	nodes, removed := 0, 0
	for _, n := range p.Nodes {
		if n.Removed {
			removed++
		}
		if n.Removed || len(n.Changes) > 0 {
			nodes++
		}
		all = append(all, n.Changes...)
	}
	text := fmt.Sprintf("Plan: %d of %s: %s", nodes, look.Plural(len(p.Nodes), "node"), counts(all))
	if removed > 0 {
		text += fmt.Sprintf(", %s to leave", look.Plural(removed, "node"))
	}
	text += "; cluster objects: " + countObjects(p.Objects)
	if len(p.Charts) > 0 {
		text += "; " + look.Plural(len(p.Charts), "chart")
	}
	if len(p.Manifests) > 0 {
		text += "; your manifests: " + countObjects(p.Manifests)
	}
	return text + "."
}

func countObjects(objects []plan.Object) string {
	var changes []node.Change
	for _, o := range objects {
		changes = append(changes, node.Change{Action: o.Action})
	}
	return counts(changes)
}

// counts is "214 to create, 0 to change, 0 to delete", with starts and restarts if there are any.
func counts(changes []node.Change) string {
	n := map[node.Action]int{}
	for _, c := range changes {
		n[c.Action]++
	}
	text := fmt.Sprintf("%d to create, %d to change, %d to delete", n[node.Create], n[node.Update], n[node.Delete])
	if k := n[node.Start]; k > 0 {
		text += fmt.Sprintf(", %d to start", k)
	}
	if k := n[node.Restart]; k > 0 {
		text += fmt.Sprintf(", %d to restart", k)
	}
	return text
}

// planWriter writes a plan's text.
type planWriter struct {
	look.Look
	strings.Builder
	width  int
	full   bool
	hidden bool              // something was summed up or cut
	seen   map[string]string // diff → node that it was shown for
}

func (w *planWriter) printf(format string, args ...any) { fmt.Fprintf(w, format, args...) }

// groups puts nodes together whose text would be the same, such as fresh machines of a role.
func (w *planWriter) groups(nodes []plan.Node) [][]plan.Node {
	var out [][]plan.Node
	at := map[string]int{}
	for _, n := range nodes {
		if len(n.Changes) == 0 && !n.Removed {
			continue
		}
		alone := &planWriter{Look: w.Look, width: w.width, full: w.full, seen: map[string]string{}}
		alone.body(n)
		key := fmt.Sprint(n.Role, n.Removed, alone.String())
		if i, ok := at[key]; ok {
			out[i] = append(out[i], n)
			continue
		}
		at[key] = len(out)
		out = append(out, []plan.Node{n})
	}
	return out
}

// nodes writes what changes on each of a group.
func (w *planWriter) nodes(group []plan.Node) {
	var names []string
	for _, n := range group {
		names = append(names, n.Name)
	}
	about := group[0].Role
	if len(group) == 1 {
		about += " " + w.Dot + " " + group[0].Address
	}
	w.printf("\n%s  %s\n", w.Bold.Render(strings.Join(names, ", ")), w.Dim.Render(about))
	w.body(group[0])
	if bytes := toSend(group[0].Changes); bytes > 0 {
		each := ""
		if len(group) > 1 {
			each = " to each"
		}
		w.printf("    %s\n", w.Dim.Render(look.Bytes(bytes)+" to send"+each))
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

// programs writes in a line each which images and flags of what runs change.
func (w *planWriter) programs(programs []plan.Program) {
	if len(programs) == 0 {
		return
	}
	w.printf("\n%s\n", w.Bold.Render("Programs"))
	var rows [][]string
	for _, p := range programs {
		where := look.Clean(strings.Join(p.Nodes, ", "))
		if where == "" {
			where = "the cluster"
		}
		rows = append(rows, []string{look.Clean(p.Name), where, w.images(p), w.flags(p.Flags)})
	}
	w.WriteString(w.Table([]string{"program", "on", "image", "flags"}, rows))
}

// images is "kube:v1.29.4 → v1.30.3": registries are all the same, and so is the name most times.
func (w *planWriter) images(p plan.Program) string {
	if p.From == p.To {
		return w.Dim.Render("stays")
	}
	from, to := look.Clean(path.Base(p.From)), look.Clean(path.Base(p.To))
	if name, tag, ok := strings.Cut(to, ":"); ok && strings.HasPrefix(from, name+":") {
		to = tag
	}
	return from + " " + w.To + " " + to
}

func (w *planWriter) flags(flags []plan.Flag) string {
	if len(flags) == 0 {
		return w.Dim.Render("stay")
	}
	var out []string
	for _, f := range flags {
		switch {
		case f.Before == "":
			out = append(out, w.Good.Render("+")+" "+look.Clean(f.After))
		case f.After == "":
			out = append(out, w.Bad.Render("-")+" "+look.Clean(f.Before))
		default:
			out = append(out, w.Warn.Render("~")+" "+look.Clean(f.Before)+" "+w.To+" "+look.Clean(strings.TrimPrefix(f.After, "--"+f.Name+"=")))
		}
	}
	return strings.Join(out, ", ")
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
		for _, risk := range c.Risks {
			w.printf("  %s %s\n", w.Warn.Bold(true).Render(w.Alert), w.Warn.Render(look.Clean(risk)))
		}
	}
}
