package schedule

import (
	"bytes"
	"context"
	"crypto/ed25519"
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/slipway/slipway/internal/backup/store"
)

// TestOnlyWhatItHasWrittenGoes: in one place lie the archives of a cluster, of that which it was restored from, of a copy beside it, and what others
// have put there under its name.
func TestOnlyWhatItHasWrittenGoes(t *testing.T) {
	dir := t.TempDir()
	at := func(name string) string { return filepath.Join(dir, name+".slipway") }
	putBy(t, at("before-1"), "ours", "e1", authority(), 1)
	putBy(t, at("before-2"), "ours", "e1", authority(), 2)
	put(t, at("own-3"), "ours", 3)
	put(t, at("own-4"), "ours", 4)
	put(t, at("own-5"), "ours", 5)
	putBy(t, at("copy-6"), "ours", "e2", authority(), 6)
	for i, name := range []string{"forged-7", "forged-8"} {
		putBy(t, at(name), "ours", "e0", ed25519.NewKeyFromSeed(bytes.Repeat([]byte{1}, ed25519.SeedSize)), 7+i)
	}
	same, err := os.ReadFile(at("own-5"))
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(at("same-5"), same, 0o600); err != nil {
		t.Fatal(err)
	}
	owner := ours()
	for _, c := range []struct {
		replaced []string
		want     []string
	}{{nil, []string{at("own-3")}}, {[]string{"e1"}, []string{at("before-2"), at("before-1")}}, {[]string{"e1"}, nil}} {
		owner.Replaced = c.replaced
		got, _, err := Prune(t.Context(), store.Dir(dir), Retention{Owner: owner, Keep: 2})
		if diff := cmp.Diff(c.want, got); diff != "" || err != nil {
			t.Errorf("replaced %q: %s %v", c.replaced, diff, err)
		}
	}
}

// weeksAhead is how far a clock was ahead, in hours after the first archive.
func weeksAhead() int {
	first := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	return int(time.Since(first).Hours()) + 21*24
}

// TestOneClockAheadStopsNothing: a turn that is dated in the future does not count as the last one.
func TestOneClockAheadStopsNothing(t *testing.T) {
	now, asked := time.Now(), false
	m := &Runner{Due: func(context.Context, string, time.Time) (bool, error) {
		asked = true
		return false, nil
	}}
	due := func(before *Run) bool {
		t.Helper()
		got, err := m.due(t.Context(), "hourly", before)
		if err != nil {
			t.Fatal(err)
		}
		return got
	}
	if !due(nil) || !due(&Run{Began: now.Add(21 * 24 * time.Hour)}) || asked {
		t.Error("without a turn before, or with one in the future, it is not due")
	}
	if due(&Run{Began: now.Add(-time.Minute)}) || due(&Run{Began: now.Add(time.Minute)}) || !asked {
		t.Error("the schedule is not asked, or clocks that are nearly right are not let be")
	}
	m.Due = func(context.Context, string, time.Time) (bool, error) { return false, errors.New("no such schedule") }
	if _, err := m.due(t.Context(), "x", &Run{Began: now}); err == nil {
		t.Error("the schedule's error is lost")
	}
}

// TestMergeBelievesNoFuture: what is dated so gives way to what is not, and never the other way round.
func TestMergeBelievesNoFuture(t *testing.T) {
	now := time.Now()
	far, farther := &Run{Began: now.Add(500 * time.Hour)}, &Run{Began: now.Add(501 * time.Hour)}
	old, young := &Run{Began: now.Add(-2 * time.Hour)}, &Run{Began: now}
	for _, c := range []struct{ had, comes, want *Run }{
		{far, young, young}, {young, far, young}, {old, young, young}, {young, old, young}, {far, farther, farther}, {nil, far, far}, {far, nil, far},
	} {
		h := History{Backup: c.had, FailedVerification: c.had}
		h.Merge(History{Backup: c.comes, FailedVerification: c.comes})
		if h.Backup != c.want || h.FailedVerification != c.want {
			t.Errorf("%+v and then %+v: %+v", c.had, c.comes, h.Backup)
		}
	}
}

// TestWhatWasJustMadeStays: neither an archive that is dated in the future, nor a clock that went back, deletes the one that was made,
// and the former pushes no other out.
func TestWhatWasJustMadeStays(t *testing.T) {
	dir := t.TempDir()
	for name, hours := range map[string]int{"a.slipway": 1, "b.slipway": 2, "made.slipway": 3, "future.slipway": weeksAhead()} {
		put(t, filepath.Join(dir, name), "ours", hours)
	}
	keep := func(made string, n int) (deleted []string) {
		t.Helper()
		deleted, _, err := Prune(t.Context(), store.Dir(dir), Retention{Owner: ours(), Keep: n, JustCreated: made})
		if err != nil {
			t.Fatal(err)
		}
		return deleted
	}
	if deleted := keep("made.slipway", 3); len(deleted) > 0 {
		t.Errorf("the future one pushed out %q", deleted)
	}
	if diff := cmp.Diff([]string{filepath.Join(dir, "a.slipway")}, keep("made.slipway", 2)); diff != "" {
		t.Error(diff)
	}
	if deleted := keep("b.slipway", 1); len(deleted) > 0 { // made by a clock that went back
		t.Errorf("what was just made is deleted: %q", deleted)
	}
	keep("made.slipway", 1)
	if diff := cmp.Diff([]string{"future.slipway", "made.slipway"}, left(t, dir)); diff != "" {
		t.Error(diff)
	}
	list, err := ListArchives(t.Context(), store.Dir(dir), true)
	if err != nil || len(list) != 2 || list[0].Name != "made.slipway" || list[0].InFuture || !list[1].InFuture {
		t.Errorf("%+v, %v", list, err)
	}
	if newest, err := newestOf(list, ours(), History{}); err != nil || newest.Name != "made.slipway" {
		t.Errorf("%+v is to be proven, %v", newest, err)
	}
}

// A store without conditional uploads lets the later of two writers replace a file, and the earlier one then delete it.
func TestArchiveNamesOfOneSecondDiffer(t *testing.T) {
	taken := time.Date(2026, 11, 29, 2, 0, 0, 0, time.UTC)
	one, other := ArchiveName("prod", taken), ArchiveName("prod", taken)
	if one == other {
		t.Errorf("two archives are named %s, want two names", one)
	}
	if got, ok := ParseArchiveTime(one); !ok || !got.Equal(taken) {
		t.Errorf("the time in %s is %v, want %v", one, got, taken)
	}
}
