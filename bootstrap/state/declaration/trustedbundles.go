package declaration

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/internal/base/durable"
	"github.com/slipway/slipway/internal/bundle/release"
)

// trustFile lists the digests and keys that operators have trusted on this machine, one on each line. It is a file of
// its own because the declaration beside it is copied from the API and from archives.
const trustFile = "trusted-bundles"

// LoadTrustedBundles reads the bundle digests and key fingerprints that earlier commands on this machine were asked to
// trust. It returns nil if there are none.
func LoadTrustedBundles(l fleet.Local) ([]string, error) { return readTrusted(l.Path(Dir)) }

func readTrusted(dir string) ([]string, error) {
	path := filepath.Join(dir, trustFile)
	text, err := os.ReadFile(path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	var names []string
	for name := range strings.FieldsSeq(string(text)) {
		if err := release.CheckTrustName(name); err != nil {
			return nil, fmt.Errorf("%s: %w: correct or delete that line", path, err)
		}
		names = append(names, name)
	}
	return names, nil
}

// addTrusted adds names to the list in dir, and returns the whole list.
func addTrusted(dir string, names []string) ([]string, error) {
	all, err := readTrusted(dir)
	if err != nil || len(names) == 0 {
		return all, err
	}
	all = slices.Compact(slices.Sorted(slices.Values(append(all, names...))))
	return all, durable.WriteFile(filepath.Join(dir, trustFile), []byte(strings.Join(all, "\n")+"\n"), 0o600)
}
