package bundle

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/slipway/slipway/internal/trust"
)

// usualArch is that of a cluster's machines, whichever the operator's computer has. Releases have no other bundles.
const usualArch = "amd64"

// FileName is the usual name of a bundle.
func FileName(kubernetes, arch string) string {
	return "slipway-" + kubernetes + "-" + arch + ".bundle"
}

// Find looks for the bundle of a Kubernetes version beside the spec, in the working directory, in
// ./build, beside the executable, and in the source tree that holds the executable, in this order. In each it takes the one for the usual
// architecture, or else the first for another one. Whether others may have put it there, Open judges: one
// that is not safe to use is refused there, not passed over here. The error names the places, and how to get a bundle.
func Find(specDir, exePath, version string) (string, error) {
	dirs := []string{specDir, ".", "build", filepath.Dir(exePath)}
	tree := filepath.Dir(filepath.Dir(exePath)) // make writes bin/slipway and build/*.bundle
	if trust.Check(filepath.Join(tree, "go.mod")) == nil {
		dirs = append(dirs, filepath.Join(tree, "build"))
	}
	var places []string
	for _, dir := range dirs {
		dir, err := filepath.Abs(dir)
		if err != nil {
			return "", err
		}
		if !slices.Contains(places, dir) {
			places = append(places, dir)
		}
	}
	for _, dir := range places {
		path, err := findIn(dir, version)
		if err != nil || path != "" {
			return path, err
		}
	}
	name := FileName(version, usualArch)
	return "", &AbsentError{fmt.Sprintf("no bundle for Kubernetes %s: looked for %s in %s; copy it there from a release, or build it in Slipway's source tree: slipway bundle build --kubernetes %s",
		version, name, strings.Join(places, ", "), version)}
}

// AbsentError says why there is no bundle that can be used here. It is fs.ErrNotExist.
type AbsentError struct{ Why string }

func (e *AbsentError) Error() string      { return e.Why }
func (*AbsentError) Is(target error) bool { return target == fs.ErrNotExist }

// findIn returns "" where dir holds no bundle of the version or is not there.
func findIn(dir, version string) (string, error) {
	entries, err := os.ReadDir(dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return "", fmt.Errorf("look for a bundle: %w", err)
	}
	prefix, other := FileName(version, ""), ""
	prefix = strings.TrimSuffix(prefix, ".bundle")
	for _, entry := range entries {
		name := entry.Name()
		if name == FileName(version, usualArch) {
			return filepath.Join(dir, name), nil
		}
		if other == "" && strings.HasPrefix(name, prefix) && filepath.Ext(name) == ".bundle" {
			other = filepath.Join(dir, name)
		}
	}
	return other, nil
}
