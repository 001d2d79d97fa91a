package record

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/slipway/slipway/pki"
)

// TestStoredFormats reads the record that each release has stored.
func TestStoredFormats(t *testing.T) {
	releases, err := filepath.Glob("../../clustertest/testdata/stored/*")
	if err != nil || len(releases) == 0 {
		t.Fatalf("no release has files: %v", err)
	}
	for _, release := range releases {
		keyring, keyringErr := os.ReadFile(filepath.Join(release, "keyring.json"))
		text, recordErr := os.ReadFile(filepath.Join(release, "record.json"))
		keys, keysErr := pki.FromKeyring(keyring)
		if err := errors.Join(keyringErr, recordErr, keysErr); err != nil {
			t.Fatal(err)
		}
		if r, err := decode(text, keys); err != nil || r.Serial == 0 || len(r.Settings) == 0 {
			t.Errorf("%s: %+v, %v", release, r, err)
		}
	}
}
