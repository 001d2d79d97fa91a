package statedir

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/migrate"
)

// followEarlierFiles returns the state in the directory's [migrate.StateFiles], or stored if that descends from them or
// there are none. It writes nothing.
//
// Those files are never changed or removed. The Slipway that wrote them may have to finish an operation after this one has
// used the directory, and it would take a missing file for an operation that has ended.
func (d *Dir) followEarlierFiles(stored storedState) (storedState, error) {
	files, sum := map[string][]byte{}, sha256.New()
	for _, name := range migrate.StateFiles() {
		text, err := os.ReadFile(d.at(name))
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err != nil {
			return stored, fmt.Errorf("read the cluster's state: %w", err)
		}
		files[name] = text
		fmt.Fprintf(sum, "%s %q\n", name, text)
	}
	digest := hex.EncodeToString(sum.Sum(nil))
	if len(files) == 0 || digest == stored.Earlier {
		return stored, nil
	}
	s := new(State)
	text, err := migrate.State(files, strings.HasSuffix(filepath.ToSlash(d.path), layout.LocalState))
	if err == nil {
		err = json.Unmarshal(text, s)
	}
	if err != nil {
		return stored, fmt.Errorf("read the state that an earlier Slipway left in %s: %w: restore the file from a copy, or move it away",
			d.path, err)
	}
	s.Local.Snapshots = stored.Local.Snapshots // the earlier files know nothing of them
	return storedState{s, digest}, nil
}
