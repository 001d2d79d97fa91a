package bundle

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"

	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/base/safefile"
	"github.com/slipway/slipway/internal/config/kubeversion"
)

// usualArch is the architecture of released bundles, whatever the operator's computer has.
const usualArch = "amd64"

// FileName returns the conventional file name of the bundle for a Kubernetes version and an architecture.
func FileName(kubernetes, arch string) string {
	return "slipway-" + kubernetes + "-" + arch + ".bundle"
}

// ReadVersion returns the Kubernetes version of the bundle at path. It does not check whether the bundle is trusted.
func ReadVersion(path string) (string, error) {
	b, err := Open(path)
	if err != nil {
		return "", err
	}
	return b.Manifest().Kubernetes, b.Close()
}

// Find returns the path of the bundle of a Kubernetes version, as List finds it. If there is none, the error is
// an [AbsentError] that names the places, the other versions there, and how to get the bundle.
func Find(specDir, exePath, version string) (string, error) {
	bundles, err := List(specDir, exePath)
	if err != nil || bundles[version] != "" {
		return bundles[version], err
	}
	dirs, err := places(specDir, exePath)
	if err != nil {
		return "", err
	}
	var others string
	if len(bundles) > 0 {
		others = ", and found only those of " + strings.Join(slices.SortedFunc(maps.Keys(bundles), kubeversion.Compare), ", ")
	}
	name := version
	if minor, _ := kubeversion.Known().Find(version); minor.EndOfLife {
		name += " (end of life: only for a cluster that runs it already)"
	}
	return "", AbsentError(fmt.Sprintf("no bundle for Kubernetes %s: looked for %s in %s%s; copy it there from a release, or build it in Slipway's source tree: slipway bundle build --kubernetes %s",
		name, FileName(version, usualArch), strings.Join(dirs, ", "), others, version))
}

var fileName = regexp.MustCompile(`^slipway-([0-9.]+)-(.+)\.bundle$`)

// List returns the paths of bundles by their Kubernetes version, which it takes from the files' names. It looks beside
// the cluster file, in the working directory, in ./build, beside the executable, and in the source tree that holds the
// executable. The first place wins, and in it the usual architecture. List does not pass over a file that other users
// may have put there: Open refuses it.
func List(specDir, exePath string) (map[string]string, error) {
	dirs, err := places(specDir, exePath)
	if err != nil {
		return nil, err
	}
	bundles := map[string]string{}
	for _, dir := range dirs {
		entries, err := os.ReadDir(dir)
		if err != nil && !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, fs.ErrPermission) &&
			!errors.Is(err, syscall.ENOTDIR) {
			return nil, fmt.Errorf("look for a bundle: %w", err)
		}
		for _, entry := range entries {
			match := fileName.FindStringSubmatch(entry.Name())
			if match == nil || !kubeversion.Valid(match[1]) {
				continue
			}
			if found := bundles[match[1]]; found == "" || filepath.Dir(found) == dir && match[2] == usualArch {
				bundles[match[1]] = filepath.Join(dir, entry.Name())
			}
		}
	}
	return bundles, nil
}

// places returns the absolute directories in which List looks, in order.
func places(specDir, exePath string) ([]string, error) {
	dirs := []string{specDir, ".", "build", filepath.Dir(exePath)}
	tree := filepath.Dir(filepath.Dir(exePath)) // make writes bin/slipway and build/*.bundle
	if safefile.Check(filepath.Join(tree, "go.mod")) == nil {
		dirs = append(dirs, filepath.Join(tree, "build"))
	}
	var unique []string
	for _, dir := range dirs {
		dir, err := filepath.Abs(dir)
		if err != nil {
			return nil, err
		}
		if !slices.Contains(unique, dir) {
			unique = append(unique, dir)
		}
	}
	return unique, nil
}

// AbsentError returns an error that says why no bundle can be used here. It matches [fs.ErrNotExist].
func AbsentError(why string) error { return exit.New(exit.Failed, why, "").WithKind(fs.ErrNotExist) }
