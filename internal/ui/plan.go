package ui

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/plan"
	"github.com/slipway/slipway/internal/ui/look"
)

// Plan prints p as text or as JSON. Unless full is set, the text summarizes many creations of one kind, and truncates
// long diffs. It always lists each update and deletion.
func (o *Output) Plan(p *plan.Plan, full bool) error {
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
	w.printf("\n%s\n", summary(p))
	if w.hidden {
		w.printf("%s\n", s.Dim.Render("Add --full to see every change and whole diffs."))
	}
	return w.String()
}

// Steps prints the table of steps that [Output.Plan] shows, for a command that is about to ask for confirmation. It
// writes to stderr, like the question. It prints nothing if the format is JSON.
func (o *Output) Steps(steps []plan.Step) error {
	if o.format == JSON {
		return nil
	}
	w := &planWriter{Look: o.err.Look}
	w.steps(&plan.Plan{Steps: steps})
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
