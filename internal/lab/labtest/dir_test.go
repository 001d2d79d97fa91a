package labtest

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"
	"testing"

	"github.com/gofrs/flock"
)

func TestOnlyLabsOfKilledTestsAreRemoved(t *testing.T) {
	var removed []string
	all := folders{filepath.Join(t.TempDir(), "labs"), func(dir string) error {
		removed = append(removed, filepath.Dir(dir))
		return nil
	}}
	take := func() *flock.Flock {
		held, err := all.take()
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { held.Close() })
		return held
	}
	running, killed := take(), take()
	if err := killed.Close(); err != nil { // as the kernel does when a process ends
		t.Fatal(err)
	}
	take()
	if want := []string{killed.Path()}; !slices.Equal(removed, want) {
		t.Errorf("removed %q, want %q", removed, want)
	}
	for dir, want := range map[string]bool{running.Path(): true, killed.Path(): false} {
		if _, err := os.Stat(dir); (err == nil) != want {
			t.Errorf("%s should exist: %t, but: %v", dir, want, err)
		}
	}
}

func TestNothingIsRemovedBehindALink(t *testing.T) {
	link, elsewhere := filepath.Join(t.TempDir(), "labs"), t.TempDir()
	precious := filepath.Join(elsewhere, "precious")
	if err := errors.Join(os.Mkdir(precious, 0o700), os.Symlink(elsewhere, link)); err != nil {
		t.Fatal(err)
	}
	if _, err := (folders{link, func(string) error { return nil }}).take(); err == nil {
		t.Error("the link is taken for the folder of labs")
	}
	if _, err := os.Stat(precious); err != nil {
		t.Error(err)
	}
}

// waiter reports when its test logs that it waits.
type waiter struct {
	testing.TB
	waits chan struct{}
}

func (w waiter) Logf(string, ...any) { close(w.waits) }

func TestReserveWaitsForTheOtherTest(t *testing.T) {
	t.Setenv("TMPDIR", t.TempDir())
	second, reserved := waiter{t, make(chan struct{})}, make(chan struct{})
	var firstHasEnded atomic.Bool
	t.Run("first", func(first *testing.T) {
		Reserve(first, "a", "shared")
		go func() {
			defer close(reserved)
			Reserve(second, "b", "shared")
			if !firstHasEnded.Load() {
				t.Error("two tests have the name")
			}
		}()
		select {
		case <-second.waits:
		case <-reserved:
		}
		firstHasEnded.Store(true)
	})
	<-reserved
}
