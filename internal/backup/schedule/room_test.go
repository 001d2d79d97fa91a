package schedule

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/slipway/slipway/internal/backup/store"
	"github.com/slipway/slipway/internal/base/scratch"
	"github.com/slipway/slipway/internal/config"
)

func TestRoomEndsAtTheEvictionThreshold(t *testing.T) {
	m := having(t, 0)
	dir := filepath.Dir(m.History)
	d, err := m.disk(dir)
	if err != nil {
		t.Fatal(err)
	}
	m.Free = func(string) (int64, error) { return d.size/5 + scratch.ReservedBytes, nil }
	share := func(percent float64) config.DiskThreshold {
		return config.DiskThreshold{Bytes: config.Threshold{Percent: percent}}
	}
	for name, c := range map[string]struct {
		eviction map[string]config.DiskThreshold
		fits     bool
	}{
		"above it":                 {map[string]config.DiskThreshold{dir: share(10)}, true},
		"the higher of two counts": {map[string]config.DiskThreshold{dir: share(10), dir + "/images": share(15)}, false},
		"on another file system":   {map[string]config.DiskThreshold{"/dev": share(15)}, true},
		"inodes":                   {map[string]config.DiskThreshold{dir: {Inodes: config.Threshold{Amount: d.inodes}}}, d.inodes == 0},
	} {
		m.Settings.Eviction = c.eviction
		if err := m.room(m.Settings.Directory, "a backup", d.size/12); (err == nil) != c.fits {
			t.Errorf("%s: got %v, want it to fit: %v", name, err, c.fits)
		}
	}
}

func TestOldBackupsGiveWay(t *testing.T) {
	all := []string{"1.slipway", "2.slipway", "3.slipway", "4.slipway", "5.slipway", "foreign.slipway"}
	originals := t.TempDir()
	for hour, name := range all[:5] {
		put(t, filepath.Join(originals, name), "ours", hour)
	}
	put(t, filepath.Join(originals, "foreign.slipway"), "theirs", 0)
	info, err := os.Stat(filepath.Join(originals, "1.slipway"))
	if err != nil {
		t.Fatal(err)
	}
	size := info.Size()
	for name, c := range map[string]struct {
		free, need float64 // in archives, above the threshold
		damaged    string
		skip       string
		left       string
		fits       bool
	}{
		"there is room":             {free: 1, need: 1, left: "1 2 3 4 5", fits: true},
		"the oldest go first":       {free: 0, need: 1.5, left: "3 4 5", fits: true},
		"it would not help":         {free: 0, need: 9, left: "1 2 3 4 5"},
		"below the threshold":       {free: -0.5, need: 9, left: "2 3 4 5"},
		"never the last":            {free: -99, left: "5"},
		"never the last good one":   {free: -99, damaged: "5.slipway", left: "4 5"},
		"a restore may need any of": {free: -99, skip: "a restore is unfinished", left: "1 2 3 4 5"},
	} {
		t.Run(name, func(t *testing.T) {
			dir := filepath.Join(t.TempDir(), "backups")
			err := os.CopyFS(dir, os.DirFS(originals))
			if c.damaged != "" {
				err = errors.Join(err, os.Truncate(filepath.Join(dir, c.damaged), size/2))
			}
			if err != nil {
				t.Fatal(err)
			}
			const threshold = 1 << 30
			m := &Runner{
				Settings: Settings{Directory: dir, Eviction: map[string]config.DiskThreshold{dir: {Bytes: config.Threshold{Amount: threshold}}}},
				Free: func(string) (int64, error) {
					deleted := len(all) - len(left(t, dir))
					return threshold + scratch.ReservedBytes + int64((c.free+float64(deleted))*float64(size)), nil
				},
			}
			policy := Retention{Owner: ours(), Keep: 1, SkipReason: c.skip}
			err = m.deleteForRoom(t.Context(), new(Run), dir, "a backup", int64(c.need*float64(size)), func() []ArchiveInfo {
				return policy.expendable(t.Context(), store.Dir(dir))
			})
			var want []string
			for _, n := range strings.Fields(c.left + " foreign") {
				want = append(want, fmt.Sprint(n, Extension))
			}
			if got := left(t, dir); !slices.Equal(got, want) || (err == nil) != c.fits {
				t.Errorf("got %q and %v, want %q, and room: %v", got, err, want, c.fits)
			}
		})
	}
}
