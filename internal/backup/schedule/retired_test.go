package schedule

import (
	"bytes"
	"crypto/ed25519"
	"crypto/x509"
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/slipway/slipway/internal/backup/archive"
	"github.com/slipway/slipway/internal/backup/store"
	"github.com/slipway/slipway/pki"
)

// Archives of a retired key push nothing out, whatever their date. They go once there are enough others.
func TestRetentionAfterRotation(t *testing.T) {
	retired := ed25519.NewKeyFromSeed(bytes.Repeat([]byte{1}, ed25519.SeedSize))
	der, err := x509.MarshalPKIXPublicKey(retired.Public())
	if err != nil {
		t.Fatal(err)
	}
	owner, dir := ours(), t.TempDir()
	owner.CAs[archive.Manifest{Signer: der}.SignedBy()] = pki.CARetired
	for name, hours := range map[string]int{"real": 1, "forged-1": 20, "forged-2": 21} {
		putBy(t, filepath.Join(dir, name+Extension), "ours", "e0", retired, hours)
	}
	for i, want := range []struct{ deleted, verified string }{{"", ""}, {"", "1"}, {"forged-2 forged-1 real", "2"}, {"1", "3"}} {
		if i > 0 {
			put(t, filepath.Join(dir, fmt.Sprint(i, Extension)), "ours", 10+i)
		}
		all, err := ListArchives(t.Context(), store.Dir(dir), false)
		if err != nil {
			t.Fatal(err)
		}
		if got, err := newestOf(all, owner, History{}); strings.TrimSuffix(got.Name, Extension) != want.verified {
			t.Errorf("after %d backups, %q is verified: %v", i, got.Name, err)
		}
		deleted, _, err := Prune(t.Context(), store.Dir(dir), Retention{Owner: owner, Keep: 2})
		if got := strings.NewReplacer(dir+"/", "", Extension, "").Replace(strings.Join(deleted, " ")); got != want.deleted || err != nil {
			t.Errorf("after %d backups, %q are deleted: %v", i, got, err)
		}
	}
}
