package schedule

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/slipway/slipway/internal/backup/store"
)

// night is a turn of that many nights after the first.
func night(n int, archive string) *Run {
	return &Run{Node: "cp-1", Began: time.Date(2026, 1, n, 2, 0, 0, 0, time.UTC), Archive: archive}
}

// left are the names in a directory.
func left(t *testing.T, dir string) (out []string) {
	t.Helper()
	entries, err := os.ReadDir(dir)
	if err != nil {
		t.Fatal(err)
	}
	for _, e := range entries {
		out = append(out, e.Name())
	}
	return out
}

// TestTheLastProvenStays: that its sum is right says of an archive that it is as it was written, and not that it can be restored.
func TestTheLastProvenStays(t *testing.T) {
	against := night(9, "d.slipway")
	against.Error, against.BadArchive = "the restored data is not what cp-1 held", true
	before := night(9, "")
	before.Error = "no route to the object store"
	for name, c := range map[string]struct {
		history  History
		unproven bool
		left     []string
		withheld bool
	}{
		"no proof yet":                      {History{}, false, []string{"c.slipway", "d.slipway"}, false},
		"an old one is proven":              {History{Verification: night(2, "a.slipway")}, false, []string{"a.slipway", "c.slipway", "d.slipway"}, false},
		"one is proven that stays":          {History{Verification: night(3, "c.slipway")}, false, []string{"c.slipway", "d.slipway"}, false},
		"one is proven that lies elsewhere": {History{Verification: night(3, "x.slipway")}, false, []string{"c.slipway", "d.slipway"}, false},
		"the last is no good":               {History{Verification: night(2, "a.slipway"), BadVerification: against}, false, []string{"a.slipway", "b.slipway", "c.slipway", "d.slipway"}, true},
		"none was ever good":                {History{BadVerification: against}, false, []string{"a.slipway", "b.slipway", "c.slipway", "d.slipway"}, true},
		"one was good after it":             {History{Verification: night(10, "d.slipway"), BadVerification: against}, false, []string{"c.slipway", "d.slipway"}, false},
		"it failed before it saw any":       {History{Verification: night(2, "a.slipway"), FailedVerification: before}, false, []string{"a.slipway", "c.slipway", "d.slipway"}, false},
		"what was proven is not known":      {History{lost: errors.New("d.slipway by cp-1 at 2026-01-09 02:00:00 UTC")}, false, []string{"a.slipway", "b.slipway", "c.slipway", "d.slipway"}, true},
		"nobody proves any more":            {History{BadVerification: against}, true, []string{"c.slipway", "d.slipway"}, false},
	} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			for i, name := range []string{"a", "b", "c", "d"} {
				put(t, filepath.Join(dir, name+".slipway"), "ours", i)
			}
			if p := c.history.Verification; p != nil {
				all, err := ListArchives(t.Context(), store.Dir(dir), false)
				if err != nil {
					t.Fatal(err)
				}
				if i := slices.IndexFunc(all, func(a ArchiveInfo) bool { return a.Name == p.Archive }); i >= 0 {
					p.Sums = all[i].Manifest.Sums
				}
				p.Archive = "0.slipway" // it was proven where it has another name, too
			}
			deleted, withheld, err := Prune(t.Context(), store.Dir(dir), c.history.Retention(ours(), "d.slipway", 2, !c.unproven))
			if err != nil {
				t.Fatal(err)
			}
			if diff := cmp.Diff(c.left, left(t, dir)); diff != "" || len(deleted) != 4-len(c.left) {
				t.Error(diff, deleted)
			}
			if (withheld != "") != c.withheld || c.withheld && !strings.Contains(withheld, fmt.Sprintf("d.slipway by cp-1 at %s", "2026-01-09 02:00:00 UTC")) {
				t.Errorf("withheld: %q", withheld)
			}
		})
	}
}

// TestNobodyElseSaysWhichIsProven: who can write to the place can put the manifest of the newest archive before other data, under a name that comes first.
func TestNobodyElseSaysWhichIsProven(t *testing.T) {
	dir := t.TempDir()
	at := func(name string) string { return filepath.Join(dir, name) }
	put(t, at("before.slipway"), "ours", 1)
	put(t, at("made.slipway"), "ours", 2)
	same, err := os.ReadFile(at("made.slipway"))
	if err == nil {
		err = os.WriteFile(at("0.slipway"), same, 0o600)
	}
	if err != nil {
		t.Fatal(err)
	}
	proven := func(h History) string {
		t.Helper()
		all, err := ListArchives(t.Context(), store.Dir(dir), false)
		if err != nil {
			t.Fatal(err)
		}
		a, err := newestOf(all, ours(), h)
		if err != nil {
			t.Fatal(err)
		}
		return a.Name
	}
	if got := proven(History{Backup: night(1, "made.slipway")}); got != "made.slipway" {
		t.Errorf("%s is proven in the place of the one that was made", got)
	}
	if got := proven(History{Backup: night(1, "before.slipway"), FailedBackup: night(2, "made.slipway")}); got != "made.slipway" {
		t.Errorf("%s is proven in the place of the one that was not made everywhere", got)
	}
	put(t, at("by-hand.slipway"), "ours", 3)
	if got := proven(History{Backup: night(1, "made.slipway")}); got != "by-hand.slipway" {
		t.Errorf("%s is proven, and there is a newer one", got)
	}
}

func TestBadArchiveOutlastsOtherFailures(t *testing.T) {
	bad, unreachable := night(3, "c.slipway"), night(4, "")
	bad.BadArchive, bad.Error, unreachable.Error = true, "it differs", "no route to host"
	for _, order := range [][]*Run{{bad, unreachable}, {unreachable, bad}} {
		path := filepath.Join(t.TempDir(), "history.json")
		for _, run := range order {
			if err := updateHistoryFile(path, KindVerify.history(run)); err != nil {
				t.Fatal(err)
			}
		}
		h, err := readHistoryFile(path)
		if err != nil {
			t.Fatal(err)
		}
		if reason := h.Retention(ours(), "", 2, true).SkipReason; !strings.Contains(reason, bad.Archive) {
			t.Errorf("after another failure: got %q, want that %s keeps the older backups", reason, bad.Archive)
		}
		h.Merge(History{Verification: night(5, "d.slipway")})
		if reason := h.Retention(ours(), "", 2, true).SkipReason; reason != "" {
			t.Errorf("after a pass: %s", reason)
		}
	}
}
