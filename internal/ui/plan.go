package ui

import (
	"fmt"
	"io"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/charmbracelet/x/ansi"

	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/plan"
	"github.com/slipway/slipway/internal/ui/look"
)

// Plan prints a plan as text, Markdown or JSON. The text begins with what a reviewer must decide. Unless full is set, it
// leaves out derived values and routine steps, and truncates long diffs.
func (o *Output) Plan(planned *plan.Plan, full bool) error {
	p := new(*planned)
	p.Steps, p.Warnings, p.Risks = o.steps(p.Steps), o.texts(p.Warnings), o.risks(p.Risks)
	p.Reverts = o.texts(p.Reverts)
	switch {
	case o.format == JSON:
		return o.document(p)
	case o.isMarkdown:
		p.Warnings = slices.Concat(o.warned.all(), p.Warnings) // a reviewer does not see stderr
		_, err := io.WriteString(o.out.W, planMarkdown(p, full, o.hide))
		return err
	}
	w := newPlanWriter(o.out, full)
	w.decision(p)
	w.details(p)
	_, err := io.WriteString(look.NewSafeWriter(o.out.W), w.String())
	return err
}

// risks returns risks as they are printed.
func (o *Output) risks(risks []plan.Risk) []plan.Risk {
	out := slices.Clone(risks)
	for i, r := range out {
		out[i].Text, out[i].Remedy = o.Call.Text(o.hide(r.Text)), o.Call.Text(r.Remedy)
	}
	return out
}

// planWriter writes a plan's text.
type planWriter struct {
	look.Look
	strings.Builder
	width  int
	wraps  bool // long lines are broken between words
	full   bool
	redact func(string) string // may be nil
	hidden bool                // something was left out or cut
}

func newPlanWriter(s look.Stream, full bool) *planWriter {
	width, _ := s.Size()
	return &planWriter{Look: s.Look, width: width, wraps: s.Terminal != nil, full: full}
}

func (w *planWriter) printf(format string, args ...any) { fmt.Fprintf(w, format, args...) }

func (w *planWriter) title(text string) { w.printf("\n%s\n", w.Bold.Render(text)) }

// item writes text behind before.
func (w *planWriter) item(before, text string) {
	if w.redact != nil { // before a line break can part a value
		text = w.redact(text)
	}
	indent := ansi.StringWidth(before)
	if w.wraps {
		text = wrapProse(text, w.width-1-indent)
	}
	w.printf("%s%s\n", before, strings.ReplaceAll(text, "\n", "\n"+strings.Repeat(" ", indent)))
}

func (w *planWriter) alert(text string) {
	w.item("  "+w.Warn.Bold(true).Render(w.Alert)+" ", look.Clean(text))
}

// names lists nodes.
func (w *planWriter) names(names []string) string {
	if w.full {
		return look.OneLine(strings.Join(names, ", "))
	}
	return plan.Names(names)
}

// decision writes why the cluster changes, what restarts, what clients notice, and what needs consent.
func (w *planWriter) decision(p *plan.Plan) {
	if p.Empty() {
		w.printf("%s No changes: %s is as declared, %s, Kubernetes %s.\n",
			w.Good.Render(w.OK), w.Bold.Render(p.Cluster), look.Plural(len(p.Nodes), "node"), p.Kubernetes)
	} else {
		w.item("", w.Bold.Render("Plan for "+p.Cluster+":")+" "+look.Clean(p.Intent()))
	}
	w.causes(p.Causes)
	w.restarts(p)
	w.sentences("Clients will notice", p.Effects)
	w.sentences("Rehearsed", p.Rehearsal.Findings())
	w.consent(p)
	told := slices.Concat(p.Effects, p.Reverts, plan.Texts(p.Risks))
	warnings := slices.DeleteFunc(slices.Clone(p.Warnings), func(text string) bool { return slices.Contains(told, text) })
	if len(warnings) > 0 {
		w.title("Warnings")
	}
	for _, text := range warnings {
		w.alert(text)
	}
}

// mostCauses is how many settings a short plan names.
const mostCauses = 8

func (w *planWriter) causes(causes []plan.Cause) {
	if len(causes) == 0 {
		return
	}
	w.title("Because of")
	causes = w.mergeNodes(causes)
	for i, c := range causes {
		if i == mostCauses && !w.full {
			w.hidden = true
			w.printf("  %s\n", w.Dim.Render(fmt.Sprintf("%s and %d more", w.Cut, len(causes)-i)))
			break
		}
		text, mark := look.OneLine(c.What), w.Dot
		if c.Value != "" {
			text += " = " + look.OneLine(c.Value)
		}
		switch {
		case c.Action == node.Delete:
			text += w.Dim.Render(" (no longer in the file)")
		case c.Place != "":
			text += w.Dim.Render(" (" + look.OneLine(c.Place) + ")")
		case c.Value != "":
			text += w.Dim.Render(" (the default)")
		}
		if c.Action != "" {
			mark = w.sign(c.Action)
		}
		w.item("  "+mark+" ", text)
	}
}

// mergeNodes makes one cause of many nodes that are added, changed or removed. It has the place of the first.
func (w *planWriter) mergeNodes(causes []plan.Cause) (out []plan.Cause) {
	nodeOf := func(c plan.Cause) (string, bool) {
		name, isNode := strings.CutPrefix(c.What, `node "`)
		return strings.TrimSuffix(name, `"`), isNode
	}
	names := map[node.Action][]string{}
	for _, c := range causes {
		if name, isNode := nodeOf(c); isNode {
			names[c.Action] = append(names[c.Action], name)
		}
	}
	for _, c := range causes {
		name, isNode := nodeOf(c)
		if all := names[c.Action]; isNode && len(all) > few && !w.full {
			if name != all[0] {
				continue
			}
			c.What = "the nodes " + plan.Names(all)
		}
		out = append(out, c)
	}
	return out
}

// systemWorkload matches all but the name in the ID of a workload of kube-system.
var systemWorkload = regexp.MustCompile(`^\w+ kube-system/`)

// restarts writes one line for all programs that restart on the same nodes with the same change.
func (w *planWriter) restarts(p *plan.Plan) {
	if len(p.Effects) == 0 {
		return
	}
	if len(p.Restarts) == 0 {
		w.title("Nothing restarts")
		return
	}
	w.title("Restarts")
	for rest := slices.Clone(p.Restarts); len(rest) > 0; {
		first := rest[0]
		var programs []string
		rest = slices.DeleteFunc(rest, func(r plan.Program) bool {
			isAlike := slices.Equal(r.Nodes, first.Nodes) && w.image(r) == w.image(first) && slices.Equal(r.Flags, first.Flags)
			if isAlike {
				programs = append(programs, systemWorkload.ReplaceAllString(look.OneLine(r.Name), ""))
			}
			return isAlike
		})
		text := "the pods of " + strings.Join(programs, ", ")
		if len(first.Nodes) > 0 {
			text = strings.Join(programs, ", ") + " on " + w.names(first.Nodes)
		}
		w.item("  "+w.sign(node.Restart)+" ", text+w.image(first))
		for _, f := range first.Flags {
			w.flag(f)
		}
	}
}

// image returns the change of p's image, such as ": v1.29.4 → v1.30.3". It names the images only if more than their tags differ.
func (w *planWriter) image(p plan.Program) string {
	if p.From == p.To {
		return ""
	}
	from, to := path.Base(p.From), path.Base(p.To)
	if name, _, hasTag := strings.Cut(p.To, to); hasTag && strings.HasPrefix(p.From, name) {
		if name, tag, ok := strings.Cut(to, ":"); ok && strings.HasPrefix(from, name+":") {
			from, to = strings.TrimPrefix(from, name+":"), tag
		}
	} else {
		from, to = p.From, p.To
	}
	return ": " + shorten(look.OneLine(from)) + " " + w.To + " " + shorten(look.OneLine(to))
}

func (w *planWriter) flag(f plan.Flag) {
	const margin = "      "
	switch {
	case f.Before == "":
		w.item(margin+w.sign(node.Create)+" ", look.OneLine(f.After))
	case f.After == "":
		w.item(margin+w.sign(node.Delete)+" ", look.OneLine(f.Before))
	default:
		w.item(margin+w.sign(node.Update)+" ", look.OneLine(f.Before+" "+w.To+" "+strings.TrimPrefix(f.After, "--"+f.Name+"=")))
	}
}

func (w *planWriter) sentences(title string, sentences []string) {
	if len(sentences) > 0 {
		w.title(title)
	}
	for _, text := range sentences {
		w.item("  "+w.Dot+" ", look.Clean(text)+".")
	}
}

// consent writes all that the operator must agree to.
func (w *planWriter) consent(p *plan.Plan) {
	if len(p.Reverts)+len(p.Risks) > 0 {
		w.title("Needs your consent")
	}
	for _, text := range slices.Concat(p.Reverts, plan.Texts(p.Risks)) {
		w.alert(text + ".")
	}
}

// details writes the changes and the steps.
func (w *planWriter) details(p *plan.Plan) {
	if !p.Empty() {
		w.changes(p)
		w.steps(p.Steps)
	}
	for _, h := range p.Held {
		w.printf("\n")
		w.item("", w.Bold.Render("Held at Kubernetes "+look.Clean(h.Kubernetes)+":")+" "+w.names(h.Nodes))
	}
	w.WriteString(zoneLosses(w.Look, p.Zones))
	if w.hidden {
		w.printf("%s\n", w.Dim.Render("Add --full to see every change and every step."))
	}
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
