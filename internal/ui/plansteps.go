package ui

import (
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/slipway/slipway/internal/plan"
	"github.com/slipway/slipway/internal/ui/look"
)

// DryRun prints the steps to stdout. JSON also has the risks and the warnings.
func (o *Output) DryRun(steps []plan.Step, risks []plan.Risk, warnings []string) error {
	shown := struct {
		Steps    []plan.Step `json:"steps"`
		Risks    []plan.Risk `json:"risks,omitempty"`
		Warnings []string    `json:"warnings,omitempty"`
	}{append([]plan.Step{}, o.steps(steps)...), o.risks(risks), o.texts(warnings)}
	return o.Value(shown, func(out io.Writer) error {
		w := newPlanWriter(o.out, true)
		w.steps(shown.Steps)
		_, err := io.WriteString(out, w.String())
		return err
	})
}

// steps returns steps as they are printed.
func (o *Output) steps(steps []plan.Step) []plan.Step {
	out := slices.Clone(steps)
	for i, s := range out {
		out[i].Does = o.Call.Text(s.Does)
	}
	return out
}

// Steps prints the steps of a command that is about to ask for confirmation. It writes to stderr, like the question. It
// prints nothing if the format is JSON.
func (o *Output) Steps(steps []plan.Step) error {
	if o.format == JSON {
		return nil
	}
	w := newPlanWriter(o.err, true)
	w.steps(o.steps(steps))
	_, err := io.WriteString(look.NewSafeWriter(o.err.W), w.String()+"\n")
	return err
}

// steps writes a numbered list. A short plan has one item for equal steps in a row, and none for routine.
func (w *planWriter) steps(steps []plan.Step) {
	isShown := func(s plan.Step) bool { return w.full || !s.Routine }
	if !slices.ContainsFunc(steps, isShown) {
		return
	}
	title := "In this order"
	// A step that never ran here may be the longest, so a sum without it would mislead.
	if !slices.ContainsFunc(steps, func(s plan.Step) bool { return s.Estimate == 0 }) {
		title += ", in about " + estimate(steps) + " as measured on this cluster"
	}
	w.title(title)
	number := 0
	for len(steps) > 0 {
		s, end := steps[0], 1
		for !w.full && end < len(steps) && steps[end].Name == s.Name && steps[end].Does == s.Does {
			end++
		}
		if w.hidden = w.hidden || !isShown(s); isShown(s) {
			number++
			w.item(fmt.Sprintf("  %2d. ", number), w.describeSteps(steps[:end]))
		}
		steps = steps[end:]
	}
}

// describeSteps describes steps that differ only in their nodes.
func (w *planWriter) describeSteps(equal []plan.Step) string {
	var nodes []string
	for _, s := range equal {
		nodes = append(nodes, s.Nodes...)
	}
	text := w.Bold.Render(equal[0].Name)
	if len(nodes) > 0 {
		text += " " + w.names(nodes)
	}
	switch {
	case len(equal) > 1 && len(equal) == len(nodes):
		text += ", one at a time"
	case len(equal) > 1:
		text += fmt.Sprintf(", in %d batches", len(equal))
	}
	if text += ": " + look.Clean(equal[0].Does); equal[0].Estimate >= 1 {
		text += w.Dim.Render(" (~" + estimate(equal) + ")")
	}
	return text
}

// estimate returns how long steps took when they were last measured.
func estimate(steps []plan.Step) string {
	var seconds float64
	for _, s := range steps {
		seconds += s.Estimate
	}
	return time.Duration(seconds * float64(time.Second)).Round(time.Second).String()
}
