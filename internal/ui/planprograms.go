package ui

import (
	"path"
	"strings"

	"github.com/slipway/slipway/internal/plan"
	"github.com/slipway/slipway/internal/ui/look"
)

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
