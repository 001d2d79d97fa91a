package clustertest

import (
	"context"
	"errors"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/slipway/slipway/bootstrap/etcd/backup"
	"github.com/slipway/slipway/bootstrap/etcd/recovery"
	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/fleet/fleettest"
	"github.com/slipway/slipway/bootstrap/state/journal"
	"github.com/slipway/slipway/internal/backup/archive"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/node"
)

func TestRestore(t *testing.T) {
	t.Parallel()
	f := declare("cp-1 cp-2 cp-3 w-1")
	Sweep(t, Scenario{
		Prepare: func(t *testing.T, w *World) {
			f.create(t, w)
			succeed(t, w, f.backup(t, w))
			time.Sleep(time.Minute)
			w.Write("new")
		},
		Run: func(t *testing.T, w *World, fault Fault) *Process { return w.Run(f.restore(t, w), fault) },
		Finish: func(t *testing.T, w *World, first *Process) {
			if interrupted(t, first) {
				succeed(t, w, f.restore(t, w))
			}
			f.check(t, w)
			if w.Has("new") {
				t.Error("the cluster has data from after the backup")
			}
			if found, err := filepath.Glob(filepath.Join(w.Dir, "state", "snapshots", "*-before-restore.db")); len(found) == 0 {
				t.Errorf("there is no snapshot of the data that was replaced: %v", err)
			}
		},
	})
}

// The restored Node and Lease of a control plane do not prove that its kubelet has come back from the restart.
func TestRestoreRestartsKubeletsOfControlPlanes(t *testing.T) {
	t.Parallel()
	f := declare("cp-1 w-1")
	Test(t, func(t *testing.T, w *World) {
		f.create(t, w)
		succeed(t, w, f.backup(t, w))
		p := w.Run(f.restore(t, w), Fault{Step: "cp-1 restart-kubelet #1", Mode: Pause, Meanwhile: func() {
			w.Break("cp-1", "kubelet", f.version)
		}})
		fleettest.WantErrorContains(t, p.Err, "no heartbeat since its restart")
		w.Break("cp-1", "", "")
		if p := succeed(t, w, f.restore(t, w)); hasStep(p, "w-1 restart-kubelet") {
			t.Error("the kubelet of a worker was restarted")
		}
		f.check(t, w)
	})
}

// An unfinished restore needs its archive, although backup --keep 1 makes a newer one in the same folder.
func TestBackupKeepsTheArchiveOfARestore(t *testing.T) {
	t.Parallel()
	f := declare("cp-1")
	recipient, err := archive.ParseRecipient(fleettest.Recipient)
	must(t, err)
	Test(t, func(t *testing.T, w *World) {
		keepOne := func() (made *backup.Result) {
			time.Sleep(time.Minute)
			succeed(t, w, f.command(t, w, "backup --keep", func(ctx context.Context, f *fleet.Fleet) (err error) {
				made, err = backup.Create(ctx, f, backup.Options{Path: w.Dir, Keep: 1, Recipients: []archive.Recipient{recipient}})
				return err
			}))
			return made
		}
		f.create(t, w)
		succeed(t, w, f.backup(t, w))
		if p := w.Run(f.restore(t, w), Fault{Step: "cp-1 halt #1", Mode: KillBefore}); !p.Struck {
			t.Fatalf("the restore ends with %v after %v", p.Err, p.Steps)
		}
		if made := keepOne(); len(made.Deleted) > 0 || !strings.Contains(made.NotPruned, "a restore is unfinished") {
			t.Errorf("it has deleted %v, and says %q", made.Deleted, made.NotPruned)
		}
		succeed(t, w, f.restore(t, w))
	})
}

func TestRecover(t *testing.T) {
	t.Parallel()
	lost := recovery.Options{DataLost: []string{"cp-2"}, Gone: []string{"cp-3"}}
	f := declare("cp-1 cp-2 cp-3")
	Sweep(t, Scenario{
		// The survivor cp-1 lacks the last writes. The machine of cp-2 answers, and that of cp-3 does not.
		Prepare: func(t *testing.T, w *World) {
			f.create(t, w)
			w.PowerOff("cp-1")
			for _, name := range []string{"a", "b", "c"} {
				w.Write(name)
			}
			w.PowerOff("cp-3")
			w.Break("cp-2", "etcd", f.version)
			w.PowerOn("cp-1")
		},
		Run: func(t *testing.T, w *World, fault Fault) *Process {
			return w.Run(f.recoverWith(t, w, lost), fault)
		},
		Finish: func(t *testing.T, w *World, first *Process) {
			if interrupted(t, first) {
				err := w.Run(f.recoverWith(t, w, lost), Fault{}).Err
				// A recovery that was all but finished is not begun again.
				if err != nil && (!errors.Is(err, journal.ErrRecovery) || exit.Code(err) == exit.Quorum || !w.Has("old")) {
					t.Fatal(err)
				}
			}
			if _, api := w.Runs("cp-1"); api == "" {
				t.Fatal("the survivor does not serve")
			}
			w.Break("cp-2", "", "")
			w.Reinstall("cp-3", node.Owner{})
			succeed(t, w, f.apply(t, w))
			f.check(t, w)
		},
	})
}

func TestDestroy(t *testing.T) {
	t.Parallel()
	f := declare("cp-1 cp-2 cp-3 w-1")
	Sweep(t, Scenario{
		Prepare: f.create,
		Run:     func(t *testing.T, w *World, fault Fault) *Process { return w.Run(f.destroy(t, w), fault) },
		Finish: func(t *testing.T, w *World, first *Process) {
			if interrupted(t, first) {
				succeed(t, w, f.destroy(t, w))
			}
			w.CheckClean()
		},
	})
}
