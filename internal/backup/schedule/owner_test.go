package schedule

import (
	"bytes"
	"crypto/ed25519"
	"os"
	"path/filepath"
	"testing"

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
