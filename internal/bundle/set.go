package bundle

import (
	"errors"
	"fmt"
	"io/fs"
	"runtime"
	"sync"

	"github.com/slipway/slipway/internal/base/arch"
	"github.com/slipway/slipway/internal/base/event"
)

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
	sink   event.Sink
	first  *Bundle

	mu     sync.Mutex
	byArch map[string]*Bundle
}

// OpenSet opens the bundle at search.Path, or else one of any architecture. Every bundle of the set must be trusted and
// have the Kubernetes version of search. Warnings go to sink. The caller must close the set.
func OpenSet(search Search, sink event.Sink) (s *Set, err error) {
	s, path := &Set{search: search, sink: sink, byArch: map[string]*Bundle{}}, search.Path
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
	b, err := OpenTrusted(path, s.search.Trusted, s.sink)
	if err != nil {
		return nil, err
	}
	switch m := b.manifest; {
	case m.Kubernetes != s.search.Kubernetes:
		err = fmt.Errorf("bundle %s is for Kubernetes %s, and the cluster of %s: name another bundle or build one",
			path, m.Kubernetes, s.search.Kubernetes)
	case architecture != AnyArch && m.Arch != architecture:
		err = fmt.Errorf("bundle %s is for %s, expected %s: %s --out %[1]q", path, m.Arch, architecture, howToGet(m.Kubernetes, architecture))
	default:
		return b, nil
	}
	_ = b.Close() // it was only read
	return nil, err
}
