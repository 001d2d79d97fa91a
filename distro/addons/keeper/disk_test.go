package keeper

import (
	"crypto/rand"
	"errors"
	"os"
	"path/filepath"
	"testing"
)

func TestReserve(t *testing.T) {
	const gib = 1 << 30
	e := Eviction{
		NodeFS:  thresholds{threshold{Percent: 10}, threshold{Percent: 5}},
		ImageFS: thresholds{threshold{Percent: 15}, threshold{Amount: 70}},
	}
	d, other := disk{room{20 * gib, 1000}, room{9 * gib, 900}}, disk{room{50 * gib, 1000}, room{8 * gib, 900}}
	large := disk{total: room{1000 * gib, 0}}
	for name, c := range map[string]struct {
		volumes, nodeFS, imageFS disk
		want                     room
	}{
		"one file system":       {d, d, d, room{4 * gib, 120}},
		"images elsewhere":      {d, d, other, room{3 * gib, 100}},
		"a disk of its own":     {d, other, other, room{1 * gib, 50}},
		"large, without inodes": {large, large, large, room{154 * gib, 0}},
	} {
		if got := e.reserve(c.volumes, c.nodeFS, c.imageFS); got != c.want {
			t.Errorf("%s: got %+v, want %+v", name, got, c.want)
		}
	}
}

func TestCountToFree(t *testing.T) {
	dir, folders, data := t.TempDir(), []string{"a", "b", "c"}, make([]byte, 1<<20)
	rand.Read(data)
	for _, name := range folders {
		if err := errors.Join(os.Mkdir(filepath.Join(dir, name), 0o700), os.WriteFile(filepath.Join(dir, name, "data"), data, 0o600)); err != nil {
			t.Fatal(err)
		}
	}
	for lacking, want := range map[room]int{{1, -5}: 1, {3 << 19, -5}: 2, {1 << 40, -5}: 3, {-5, 3}: 2} {
		if got := countToFree(dir, folders, lacking); got != want {
			t.Errorf("for %+v: got %d folders, want %d", lacking, got, want)
		}
	}
	if got := countToFree(dir, []string{"gone", "a"}, room{1, 0}); got != 1 {
		t.Errorf("with a folder that is being erased: got %d folders, want 1", got)
	}
}
