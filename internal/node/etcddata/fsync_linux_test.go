package etcddata

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/slipway/slipway/internal/node/machine"
)

// TestSyncTime: it is measured where etcd's data will be, and nothing is left of it.
func TestSyncTime(t *testing.T) {
	root := t.TempDir()
	if err := os.MkdirAll(filepath.Join(root, "var/lib"), 0o755); err != nil {
		t.Fatal(err)
	}
	took, err := MeasureFsync(machine.Machine{Root: root}, "")
	if err != nil || took <= 0 {
		t.Fatalf("%v, %v", took, err)
	}
	left, err := os.ReadDir(filepath.Join(root, "var/lib"))
	if err != nil || len(left) > 0 {
		t.Errorf("left: %v, %v", left, err)
	}
}

// TestSyncTimeHasAnEnd: a good disk is asked often enough, a slow one for a second, and a very slow one a few times all the same.
func TestSyncTimeHasAnEnd(t *testing.T) {
	for each, want := range map[time.Duration]int{time.Millisecond: syncMost, 100 * time.Millisecond: 10, time.Minute: syncLeast} {
		var clock time.Time
		took, err := sample(func() time.Time { return clock }, func() error { clock = clock.Add(each); return nil })
		if err != nil || len(took) != want || took[0] != each {
			t.Errorf("with %s for each write: %d writes, want %d; %v", each, len(took), want, err)
		}
	}
}
