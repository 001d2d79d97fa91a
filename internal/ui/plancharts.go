package ui

import (
	"fmt"
	"slices"
	"strings"

	"github.com/slipway/slipway/internal/plan"
	"github.com/slipway/slipway/internal/ui/look"
)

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
