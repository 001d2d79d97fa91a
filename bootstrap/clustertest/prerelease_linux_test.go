package clustertest

import (
	"strings"
	"testing"

	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/node/inventory"
)

// TestPrereleaseIsChangedOnlyByDestroy gives the machines the entry by which those of earlier commits are known.
func TestPrereleaseIsChangedOnlyByDestroy(t *testing.T) {
	t.Parallel()
	Test(t, func(t *testing.T, w *World) {
		f := declare("cp-1 w-1")
		f.create(t, w)
		for _, name := range []string{"cp-1", "w-1"} {
			w.edit(name, func(m *machine) {
				inv, err := inventory.Read(m.Machine)
				must(t, err)
				inv.Entries = append(inv.Entries, &inventory.Entry{ID: "binary /usr/local/bin/ctr"})
				must(t, inventory.Write(m.Machine, inv))
			})
		}
		succeed(t, w, f.backup(t, w))
		for _, command := range []func(*testing.T, *World) Command{f.apply, f.restore, f.rotateKeys} {
			c := command(t, w)
			p := w.Run(c, Fault{})
			if !strings.Contains(exit.Remedy(p.Err), "`slipway destroy`") || len(p.Steps) > 0 {
				t.Errorf("%s: got %v after the steps %v, want a refusal that names the way forward", c.Name, p.Err, p.Steps)
			}
		}
		succeed(t, w, f.destroy(t, w))
		w.CheckClean()
	})
}
