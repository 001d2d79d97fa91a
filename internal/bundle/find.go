package bundle

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"syscall"

	"github.com/slipway/slipway/internal/base/arch"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/base/safefile"
	"github.com/slipway/slipway/internal/config/kubeversion"
)

// AnyArch makes [Find] and [List] accept a bundle of any architecture.
const AnyArch = ""

// preferredArch returns the architecture that [AnyArch] prefers: that of this computer, if it can run a bundle's programs.
func preferredArch() string {
	if runtime.GOOS == "linux" {
		return runtime.GOARCH
	}
	return arch.AMD64
}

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

// Find returns the path of the bundle of a Kubernetes version and an architecture, as List finds it. If there is none,
// the error is an [AbsentError] that names the places, the other versions there, and how to get the bundle.
func Find(specDir, exePath, version, architecture string) (string, error) {
	bundles, err := List(specDir, exePath, architecture)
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
	architecture = cmp.Or(architecture, preferredArch())
	return "", AbsentError(fmt.Sprintf("no bundle for Kubernetes %s: looked for %s in %s%s; %s",
		name, FileName(version, architecture), strings.Join(dirs, ", "), others, howToGet(version, architecture)))
}

// FindBeside returns path if that bundle is for the architecture. Otherwise it returns the file in the same directory whose
// name differs only in the architecture. If the name has none, it returns the file with the conventional name. The error
// is an [AbsentError] if that file is missing.
func FindBeside(path, architecture string) (string, error) {
	b, err := Open(path)
	if err != nil {
		return "", err
	}
	defer b.Close()
	m := b.manifest
	if m.Arch == architecture {
		return path, nil
	}
	dir, name := filepath.Split(path)
	other := dir + FileName(m.Kubernetes, architecture)
	if strings.Contains(name, m.Arch) {
		other = dir + strings.ReplaceAll(name, m.Arch, architecture)
	}
	if _, err = os.Stat(other); errors.Is(err, fs.ErrNotExist) {
		return "", AbsentError(fmt.Sprintf("no bundle for %s: %s is for %s machines, and %s is missing; %s --out %[4]q",
			architecture, path, m.Arch, other, howToGet(m.Kubernetes, architecture)))
	}
	return other, err
}

// howToGet returns the remedy for a missing bundle.
func howToGet(kubernetes, architecture string) string {
	return fmt.Sprintf("copy it there from a release, or build it in Slipway's source tree: slipway bundle build --kubernetes %s --arch %s",
		kubernetes, architecture)
}

var fileName = regexp.MustCompile(`^slipway-([0-9.]+)-(.+)\.bundle$`)

// List returns the paths of an architecture's bundles by their Kubernetes version. It takes both from the files' names. It
// looks beside the cluster file, in the working directory, in ./build, beside the executable, and in the source tree that holds the
// executable. The first place wins. List does not pass over a file that other users
// may have put there: Open refuses it.
func List(specDir, exePath, architecture string) (map[string]string, error) {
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
			if match == nil || !kubeversion.Valid(match[1]) || architecture != AnyArch && match[2] != architecture {
				continue
			}
			if found := bundles[match[1]]; found == "" || filepath.Dir(found) == dir && match[2] == preferredArch() {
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
