package verify

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/slipway/slipway/internal/backup/archive"
	"github.com/slipway/slipway/internal/bundle"
)

// openChecks verifies an archive as far as that goes without programs. It returns the beginnings of the other checks that
// were skipped.
func openChecks(t *testing.T, path string, identities ...archive.Identity) (open []string) {
	t.Helper()
	a, err := archive.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	defer a.Close()
	report, err := Archive(t.Context(), Options{Path: path, Identities: identities, CAHash: a.Manifest().SignedBy(), Temp: t.TempDir(),
		FindBundle: func(string) (*bundle.Bundle, error) { return nil, errors.New("no bundle") }})
	if err != nil {
		t.Fatal(err)
	}
	for _, text := range report.Unverified {
		if what, _, _ := strings.Cut(text, ":"); what != "that it can be restored and every object read" {
			open = append(open, what)
		}
	}
	return open
}

func TestEarlierBackups(t *testing.T) {
	const dir = "../../migrate/testdata/backup/"
	identities, err := archive.ReadIdentities(dir + "identity")
	if err != nil {
		t.Fatal(err)
	}
	for commit, want := range map[string][]string{"a5a858c1": {"who made it"}, "276d713e": nil, "d679b15b": nil, "6789d7ff": nil, "format-3": nil} {
		t.Run(commit, func(t *testing.T) {
			if got := openChecks(t, dir+commit+".slipway", identities...); !slices.Equal(got, want) {
				t.Errorf("not verified: got %q, want %q", got, want)
			}
		})
	}
}

func TestFlawedDeclarationEndsNoProof(t *testing.T) {
	files, id := keysOf(t)
	want := []string{"that it can be restored whole without a cluster file"}
	for _, text := range []string{declaration + "unknown {\n}\n", "{"} {
		path, identity := archiveOf(t, files, id, text)
		if got := openChecks(t, path, identity); !slices.Equal(got, want) {
			t.Errorf("not verified: got %q, want %q", got, want)
		}
	}
}
