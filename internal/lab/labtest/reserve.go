package labtest

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/gofrs/flock"
)

// Reserve waits until no other test on this computer has any of the names, and keeps them until t ends. Tests that run
// at the same time use it for what exists only once, such as the name or the subnet of a lab. To avoid a deadlock, all
// tests must reserve names in the same order.
func Reserve(t testing.TB, names ...string) {
	t.Helper()
	locks := folders{parent: filepath.Join(os.TempDir(), "slipway-test-locks")}
	if err := locks.makeParent(); err != nil {
		t.Fatal(err)
	}
	for _, name := range names {
		lock := flock.New(filepath.Join(locks.parent, name))
		free, err := lock.TryLock()
		if err == nil && !free {
			t.Logf("waiting for %s, which another test has", name)
			err = lock.Lock()
		}
		if err != nil {
			t.Fatalf("reserve %s: %v", name, err)
		}
		t.Cleanup(func() { lock.Close() })
	}
}
