package fleet

import (
	"os"
	"path/filepath"
	"strings"

	"github.com/slipway/slipway/internal/bundle"
)

// SwitchVersion makes the fleet install the Kubernetes version wanted in place of current, whatever the cluster file
// says, and chooses the bundle for it. A rollback learns both versions only from the cluster's record. Call it before
// [Fleet.OpenBundle]. The [config.Cluster] that was passed to [New] is not changed.
func (f *Fleet) SwitchVersion(current, wanted string) {
	c := *f.Cluster
	c.Kubernetes, c.Bundle = wanted, bundleOf(c.Bundle, current, wanted)
	f.Cluster = &c
}

// bundleOf returns the path of the bundle for the version wanted. That is path itself, unless its bundle has the version
// was. Then it is the file beside it that is named after wanted, or "" to search the usual places.
func bundleOf(path, was, wanted string) string {
	if !strings.Contains(filepath.Base(path), was) {
		// The run reports a file that cannot be opened when it needs it.
		if version, err := bundle.ReadVersion(path); err == nil && version == was {
			return ""
		}
		return path
	}
	beside := filepath.Join(filepath.Dir(path), strings.ReplaceAll(filepath.Base(path), was, wanted))
	if _, err := os.Stat(beside); err != nil {
		return ""
	}
	return beside
}
