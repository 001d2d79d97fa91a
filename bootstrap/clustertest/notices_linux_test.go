package clustertest

import (
	"encoding/json"
	"slices"
	"testing"

	"github.com/slipway/slipway/bootstrap/restore"
	"github.com/slipway/slipway/bootstrap/state/record"
	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/node/inventory"
	"github.com/slipway/slipway/internal/node/nodetest"
	"github.com/slipway/slipway/internal/statedir"
)

// wantNotified checks to which machines the control plane sender sends a stop notice for their cluster.
func wantNotified(t *testing.T, w *World, sender string, want ...string) {
	t.Helper()
	var got []string
	w.edit(sender, func(m *machine) {
		notices, err := record.Notices([]byte(nodetest.Read(t, m.Machine, node.RecordFile)))
		if err != nil {
			t.Fatal(err)
		}
		for _, other := range w.machines {
			owner, err := inventory.Read(other.Machine)
			if err != nil {
				t.Fatal(err)
			}
			isForIt := func(n statedir.Notice) bool {
				return !n.IsWithheld() && n.To.String() == other.address && n.Cluster == owner.Cluster
			}
			if slices.ContainsFunc(notices, isForIt) {
				got = append(got, other.name)
			}
		}
	})
	if slices.Sort(got); !slices.Equal(got, want) {
		t.Errorf("%s sends stop notices to %v, want %v", sender, got, want)
	}
}

// wantPublished checks how many notices the API has for workers, and for machines that ask.
func wantPublished(t *testing.T, w *World, want int) {
	t.Helper()
	var notices []statedir.Notice
	if stored := w.live().store.objects["configmaps/kube-system/"+layout.NoticesConfigMap]; stored != nil {
		if err := json.Unmarshal([]byte(text(stored, "data", record.NoticesKey)), &notices); err != nil {
			t.Fatal(err)
		}
	}
	if len(notices) != want {
		t.Errorf("the API has %+v, want %d notices", notices, want)
	}
}

func replacingOriginal(c Command) Command {
	c.Options.ReplacesOriginal = true
	return c
}

// Control planes that join later send the notices too, whichever operator adds them.
func TestRecoveryLeavesStopNotices(t *testing.T) {
	t.Parallel()
	Test(t, func(t *testing.T, w *World) {
		declare("cp-1 cp-2 cp-3").create(t, w)
		w.Kill("cp-2")
		w.Kill("cp-3")
		succeed(t, w, declare("cp-1").recover(t, w, "cp-2", "cp-3"))
		wantNotified(t, w, "cp-1", "cp-2", "cp-3")
		wantPublished(t, w, 2)
		succeed(t, w, declare("cp-1 cp-4 cp-5").colleague().apply(t, w))
		wantNotified(t, w, "cp-5", "cp-2", "cp-3")
	})
}

func TestOnlyTheRealClusterSendsStopNotices(t *testing.T) {
	t.Parallel()
	original, moved := declare("cp-1"), declare("cp-2")
	restored := func(t *testing.T, w *World) Command {
		original.create(t, w)
		succeed(t, w, original.backup(t, w))
		w.PowerOff("cp-1")
		o := restore.Options{Path: archivePath(w), Gone: []string{"cp-1"}}
		return withOutage(moved.command(t, w, "restore", agreed(restore.Operation(o))))
	}
	t.Run("replacement", func(t *testing.T) {
		Test(t, func(t *testing.T, w *World) {
			succeed(t, w, replacingOriginal(restored(t, w)))
			wantNotified(t, w, "cp-2", "cp-1")
			wantPublished(t, w, 2)
		})
	})
	t.Run("rehearsal", func(t *testing.T) {
		Test(t, func(t *testing.T, w *World) {
			succeed(t, w, restored(t, w))
			wantNotified(t, w, "cp-2")
			wantPublished(t, w, 0)
			succeed(t, w, replacingOriginal(moved.apply(t, w)))
			wantNotified(t, w, "cp-2", "cp-1")
			wantPublished(t, w, 2)
		})
	})
}
