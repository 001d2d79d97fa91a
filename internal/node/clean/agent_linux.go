package clean

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/slipway/slipway/internal/base/durable"
	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/node/files"
	"github.com/slipway/slipway/internal/node/machine"
)

// removeFallbackAgents deletes the slipway binaries and unfinished uploads in [layout.AgentFallbacks], and the
// directories if that leaves them empty.
func removeFallbackAgents(m machine.Machine) error {
	for _, dir := range layout.AgentFallbacks() {
		dir = m.Path(dir)
		if info, err := os.Lstat(dir); errors.Is(err, fs.ErrNotExist) || err == nil && !info.IsDir() {
			continue
		}
		list, err := os.ReadDir(dir)
		for _, e := range list {
			if e.Type().IsRegular() && (strings.HasPrefix(e.Name(), "slipway-") || strings.HasPrefix(e.Name(), ".push.")) {
				err = errors.Join(err, durable.Remove(filepath.Join(dir, e.Name())))
			}
		}
		if err == nil {
			_, err = files.RemoveEmptyDir(dir)
		}
		if err != nil {
			return err
		}
	}
	return nil
}
