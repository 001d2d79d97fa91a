package seal

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
)

func TestSeal(t *testing.T) {
	key := Key("one key")
	for _, text := range []string{"", "a", "hunter2", "ends\x00", "ends\x80", "two\nlines", strings.Repeat("x", blockSize)} {
		sealed := key.Seal("password", text)
		if got, err := key.Open("password", sealed); err != nil || got != text || !IsSealed(sealed) {
			t.Errorf("%q opens as %q, %v; want %q", sealed, got, err, text)
		}
		if got, err := Key("another key").Open("password", sealed); err == nil {
			t.Errorf("another key opens %q, want an error", got)
		}
		if got, err := key.Open("user", sealed); err == nil {
			t.Errorf("another label opens %q, want an error", got)
		}
		for _, cut := range []string{sealed[:len(sealed)-4], prefix} {
			if got, err := key.Open("password", cut); err == nil {
				t.Errorf("%q opens as %q, want an error", cut, got)
			}
		}
	}
	if short, long := key.Seal("password", "a"), key.Seal("password", "correct horse battery"); len(short) != len(long) {
		t.Errorf("got lengths %d and %d, want the same", len(short), len(long))
	}
}

func TestEnsureKey(t *testing.T) {
	path := filepath.Join(t.TempDir(), "new", "key")
	keys := make([]Key, 8)
	var all sync.WaitGroup
	for i := range keys {
		all.Go(func() { keys[i], _ = EnsureKey(path) })
	}
	all.Wait()
	saved, err := ReadKey(path)
	for _, key := range keys {
		if err != nil || !bytes.Equal(key, saved) {
			t.Fatalf("got the key %q, want %q (%v)", key, saved, err)
		}
	}
	if err := os.Chmod(path, 0o644); err != nil {
		t.Fatal(err)
	}
	if _, err := EnsureKey(path); err == nil {
		t.Error("a key that others can read is used, want an error")
	}
}
