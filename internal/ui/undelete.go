package ui

import (
	"io"
	"slices"
	"time"

	"github.com/slipway/slipway/internal/base/sanitize"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/plan"
	"github.com/slipway/slipway/internal/ui/look"
)

// Undelete prints the objects that an undelete would restore from a backup or, if u.Applied is set, a summary of the
// result. For JSON output it encodes u.
func (o *Output) Undelete(u *plan.Undelete) error {
	complete := *u
	complete.Objects = slices.Clone(u.Objects)
	for i, r := range u.Objects {
		complete.Objects[i].Refused = o.Call.Text(r.Refused)
	}
	u = &complete
	return o.objects(u, func(w *planWriter) {
		if !u.Applied && u.Archive == "" {
			w.printf("No backup that was read has these objects. The cluster has kept their volumes:\n\n")
		} else if !u.Applied {
			w.printf("From %s, taken %s:\n\n", w.Bold.Render(u.Archive), u.Taken.Local().Format(time.DateTime))
		}
		var written, kept, refused, empty int
		for _, r := range u.Objects {
			switch {
			case r.Refused != "":
				refused++
				w.printf("  %s %s: %s\n", w.Bad.Render(w.Pad("refused", 9)), look.OneLine(r.ID), r.Refused)
				continue
			case r.Writes():
				written++
			default:
				kept++
			}
			if r.Empty {
				empty++
			}
			if !u.Applied {
				w.recovery(r)
			}
		}
		w.printf("\n%s %s, %d refused.\n", look.Plural(written, "object"), map[bool]string{false: "to bring back", true: "brought back"}[u.Applied], refused)
		if len(u.Objects) == 0 {
			w.printf("For what was deleted before this backup, name the objects, or an older backup with --from.\n")
		}
		if kept > 0 && !u.Applied {
			w.printf("%d changed since the backup, and will stay so. --overwrite takes changes back.\n", kept)
		}
		if empty > 0 {
			w.printf("%s\n", w.Bad.Render("The data of "+look.Plural(empty, "claim")+" is gone. Restore it with the application's own tools."))
		}
		if len(u.DeletedVolumes) > 0 {
			w.printf("\nThe data of these deleted claims is still there. To get one back:\n")
		}
		for _, v := range u.DeletedVolumes {
			command := "`slipway backup undelete -n " + sanitize.ShellWord(v.Namespace) + " " + sanitize.ShellWord("pv/"+v.Name) + "`"
			w.printf("  %s: %s\n", look.OneLine(v.Claim), o.Call.Text(command))
		}
		for _, kind := range u.Unread {
			w.printf("%s %s\n", w.Bad.Render("Not read from the backup:"), kind)
		}
	})
}

func (w *planWriter) recovery(r plan.Recovery) {
	style := w.Good
	if r.Action != plan.Create {
		style = w.Warn
	}
	w.printf("  %s %s\n", style.Render(w.Pad(string(r.Action), 9)), look.OneLine(r.ID))
	for _, note := range r.Notes {
		w.printf("%14s%s\n", "", note)
	}
	if r.Before != "" {
		w.diff(r.Before, r.After, 0)
	}
}

// Differences prints a list of created, changed and deleted Kubernetes objects with their diffs, or the list as JSON.
func (o *Output) Differences(all []plan.Object) error {
	return o.objects(all, func(w *planWriter) {
		words := map[node.Action]string{node.Create: w.Good.Render("created"), node.Update: w.Warn.Render("changed"), node.Delete: w.Bad.Render("deleted")}
		for _, d := range all {
			if w.printf("  %s %s\n", words[d.Action], look.OneLine(d.ID)); d.Before != "" {
				w.diff(d.Before, d.After, 0)
			}
		}
		w.printf("%s.\n", look.Plural(len(all), "difference"))
	})
}

func (o *Output) objects(v any, write func(*planWriter)) error {
	return o.Value(v, func(out io.Writer) error {
		w := newPlanWriter(o.out, true)
		write(w)
		_, err := io.WriteString(out, w.String())
		return err
	})
}
