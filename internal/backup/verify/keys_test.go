package verify

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/slipway/slipway/internal/backup/archive"
	"github.com/slipway/slipway/pki"
)

// keysIn returns the key files in an archive of an earlier commit, and its identity.
func keysIn(t *testing.T, path string) (map[string][]byte, archive.Identity) {
	t.Helper()
	identities, err := archive.ReadIdentities(filepath.Join(filepath.Dir(path), "identity"))
	if err != nil {
		t.Fatal(err)
	}
	a, err := archive.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	defer a.Close()
	files, err := a.Unlock(identities...)
	if err != nil {
		t.Fatal(err)
	}
	return files, identities[0]
}

func TestKeysOfAnEncryptedArchive(t *testing.T) {
	rebuild := func(files map[string][]byte) *pki.Set {
		set, err := pki.Rebuild(map[string]map[string][]byte{"cp-1": files})
		if err != nil {
			t.Fatal(err)
		}
		return set
	}
	files, id := keysOf(t)
	others, otherID := keysOf(t)
	path, identity := archiveOf(t, files, id, declaration)
	_, stranger := archiveOf(t, others, otherID, declaration)
	const noPrograms, noKey, noSigner = "that it can be restored and every object read", "that it can be restored, and anything in it read", "who made it"
	for name, c := range map[string]struct {
		how   Options
		open  []string
		fails string
	}{
		"the state directory's":     {how: Options{Certs: rebuild(files)}, open: []string{noPrograms}},
		"the machine's":             {how: Options{Keys: files}, open: []string{noPrograms}},
		"an identity":               {how: Options{Identities: []archive.Identity{identity}}, open: []string{noSigner, noPrograms}},
		"none":                      {open: []string{noKey, noSigner}},
		"another cluster's":         {how: Options{Certs: rebuild(others)}, open: []string{noKey, noSigner}},
		"a wrong identity is found": {how: Options{Certs: rebuild(files), Identities: []archive.Identity{stranger}}, fails: "is none of them"},
	} {
		t.Run(name, func(t *testing.T) {
			c.how.Path, c.how.Temp, c.how.Programs = path, t.TempDir(), t.TempDir()
			report, err := Archive(t.Context(), c.how)
			if c.fails != "" {
				if !strings.Contains(fmt.Sprint(err), c.fails) {
					t.Errorf("got %v, want %q", err, c.fails)
				}
				return
			}
			if err != nil {
				t.Fatal(err)
			}
			var open []string
			for _, text := range report.Unverified {
				what, _, _ := strings.Cut(text, ":")
				open = append(open, what)
			}
			if !slices.Equal(open, c.open) {
				t.Errorf("not verified: got %q, want %q", open, c.open)
			}
		})
	}
}
