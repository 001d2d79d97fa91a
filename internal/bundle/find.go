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
	"sync"
	"syscall"

	"github.com/slipway/slipway/internal/base/arch"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/base/safefile"
	"github.com/slipway/slipway/internal/base/shellquote"
	"github.com/slipway/slipway/internal/base/usercache"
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
		name, FileName(version, architecture), strings.Join(dirs, ", "), others, howToGet(version, architecture, "")))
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
		return "", AbsentError(fmt.Sprintf("no bundle for %s: %s is for %s machines, and %s is missing; %s",
			architecture, path, m.Arch, other, howToGet(m.Kubernetes, architecture, other)))
	}
	return other, err
}

// howToGet returns the remedy for a missing bundle. The arguments are those of [BuildCommand].
func howToGet(kubernetes, architecture, out string) string {
	return "copy it there, or build it: " + BuildCommand(kubernetes, architecture, out)
}

// BuildCommand returns the command that builds a bundle, quoted for a remedy. If out is "", it puts the bundle where
// [Find] looks.
func BuildCommand(kubernetes, architecture, out string) string {
	if out == "" {
		return fmt.Sprintf("`slipway bundle build --kubernetes %s --arch %s`", kubernetes, architecture)
	}
	return fmt.Sprintf("`slipway bundle build --kubernetes %s --arch %s --out %s`", kubernetes, architecture, shellquote.Word(out))
}

var fileName = regexp.MustCompile(`^slipway-([0-9.]+(?:-rc\.\d+)?)-(.+)\.bundle$`)

// List returns the paths of an architecture's bundles by their Kubernetes version. It takes both from the files' names. It
// looks beside the cluster file, in the working directory, in ./build, beside the executable, in the source tree that holds the
// executable, and in the user's cache. The first place wins. List does not pass over a file that other users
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
	for _, dir := range append(dirs, usercache.Paths(cachedBundles)...) {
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

// ErrAbsent matches the errors of [AbsentError].
var ErrAbsent = fmt.Errorf("no bundle: %w", fs.ErrNotExist)

// AbsentError returns an error that says why no bundle can be used here. It matches [ErrAbsent] and [fs.ErrNotExist].
func AbsentError(why string) error { return exit.New(exit.Failed, why, "").WithKind(ErrAbsent) }

// Search says where the bundles of one Kubernetes version are, and which ones are trusted.
type Search struct {
	Kubernetes string
	// Path names one of the bundles, and the others are beside it: see [FindBeside]. If Path is "", they are where [Find]
	// looks for SpecDir and Executable.
	Path                string
	SpecDir, Executable string
	Trusted             []string // see [CheckTrust]
}

// Set holds the bundles of one Kubernetes version, one for each architecture. It opens each when it is first needed.
// A Set is safe for concurrent use.
type Set struct {
	search Search
	first  *Bundle

	mu     sync.Mutex
	byArch map[string]*Bundle
}

// OpenSet opens the bundle at search.Path, or else one of any architecture. Every bundle of the set must be trusted and
// have the Kubernetes version of search. The caller must close the set.
func OpenSet(search Search) (s *Set, err error) {
	s, path := &Set{search: search, byArch: map[string]*Bundle{}}, search.Path
	if path == "" {
		if path, err = Find(search.SpecDir, search.Executable, search.Kubernetes, AnyArch); err != nil {
			return nil, err
		}
	}
	if s.first, err = s.open(path, AnyArch); err == nil {
		s.byArch[s.first.manifest.Arch] = s.first
		return s, nil
	}
	if search.Path == "" { // perhaps no machine needs that bundle; if one does, For reports the error
		for _, name := range arch.Names() {
			if other, otherErr := s.For(name); otherErr == nil {
				s.first = other
				return s, nil
			}
		}
	}
	return nil, err
}

// First returns the bundle that [OpenSet] has opened.
func (s *Set) First() *Bundle { return s.first }

// For returns the bundle of an architecture. The error is an [AbsentError] if there is none.
func (s *Set) For(architecture string) (*Bundle, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if b := s.byArch[architecture]; b != nil {
		return b, nil
	}
	path, err := s.find(architecture)
	if err != nil {
		return nil, err
	}
	s.byArch[architecture], err = s.open(path, architecture)
	return s.byArch[architecture], err
}

// Local returns the bundle whose programs run on this computer. If there is none, it returns [Set.First], and
// [Bundle.CheckRunsHere] says why that one does not do.
func (s *Set) Local() (*Bundle, error) {
	if runtime.GOOS == "linux" {
		if b, err := s.For(runtime.GOARCH); !errors.Is(err, fs.ErrNotExist) {
			return b, err
		}
	}
	return s.first, nil
}

// Close closes all bundles of the set.
func (s *Set) Close() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, b := range s.byArch {
		if b != nil {
			_ = b.Close() // it was only read
		}
	}
}

func (s *Set) find(architecture string) (string, error) {
	if err := arch.Check(architecture); err != nil { // a machine has reported it, and it becomes part of a path
		return "", AbsentError(err.Error())
	}
	if s.search.Path != "" {
		return FindBeside(s.search.Path, architecture)
	}
	return Find(s.search.SpecDir, s.search.Executable, s.search.Kubernetes, architecture)
}

func (s *Set) open(path, architecture string) (*Bundle, error) {
	b, err := OpenTrusted(path, s.search.Trusted)
	if err != nil {
		return nil, err
	}
	switch m := b.manifest; {
	case m.Kubernetes != s.search.Kubernetes:
		err = fmt.Errorf("bundle %s is for Kubernetes %s, and the cluster of %s: name another bundle or build one",
			path, m.Kubernetes, s.search.Kubernetes)
	case architecture != AnyArch && m.Arch != architecture:
		err = fmt.Errorf("bundle %s is for %s, expected %s: %s", path, m.Arch, architecture, howToGet(m.Kubernetes, architecture, path))
	default:
		return b, nil
	}
	_ = b.Close() // it was only read
	return nil, err
}
