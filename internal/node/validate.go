package node

import (
	"errors"
	"fmt"
	"path/filepath"
	"reflect"

	"github.com/slipway/slipway/internal/base/layout"
)

// Validate returns an error that lists everything wrong with s: an unknown version, duplicate or malformed resources,
// unclean paths, and references to missing resources.
func (s State) Validate() error {
	if s.Version != StateVersion {
		return fmt.Errorf("state has version %d, this slipway knows %d: use the slipway that wrote it", s.Version,
			StateVersion)
	}
	var errs []error
	seen := map[ResourceID]bool{}
	for i, r := range s.Resources {
		id := r.ID()
		if n := r.fields(); n != 1 {
			errs = append(errs, fmt.Errorf("resource %d (%s) has %d kinds, expected one", i, id, n))
			continue
		}
		if seen[id] {
			errs = append(errs, fmt.Errorf("%s is there twice", id))
		}
		seen[id] = true
		if r.Binary != nil && r.Binary.In != nil && !seen[KindImage.ID(r.Binary.In.Ref)] {
			errs = append(errs, fmt.Errorf("%s is found in image %s, which is no resource before it", id, r.Binary.In.Ref))
		}
		if r.File != nil && r.File.LayerOf != nil && !seen[KindImage.ID(r.File.LayerOf.Ref)] {
			errs = append(errs, fmt.Errorf("%s links to image %s, which is no resource before it", id, r.File.LayerOf.Ref))
		}
		if r.Mount != nil && (!layout.IsPlainPath(r.Mount.Path) || !layout.IsPlainPath(r.Mount.Source)) {
			errs = append(errs, fmt.Errorf("%s: expected paths without special characters", id))
		}
		if path := r.path(); path != "" && (!filepath.IsAbs(path) || filepath.Clean(path) != path || path == "/") {
			errs = append(errs, fmt.Errorf("%s: expected a clean absolute path", id))
		}
	}
	for _, r := range s.Resources {
		if r.Unit == nil {
			continue
		}
		for _, id := range r.Unit.RestartOn {
			if !seen[id] {
				errs = append(errs, fmt.Errorf("%s restarts on %q, which is no resource of this state", r.ID(), id))
			}
		}
	}
	if err := errors.Join(errs...); err != nil {
		return fmt.Errorf("state of %s: %w", s.Node, err)
	}
	return nil
}

// fields counts the kinds that r is.
func (r Resource) fields() (n int) {
	v := reflect.ValueOf(r)
	for i := range v.NumField() {
		if !v.Field(i).IsNil() {
			n++
		}
	}
	return n
}

// path is the file or directory that r is, or "".
func (r Resource) path() string {
	switch {
	case r.Dir != nil:
		return r.Dir.Path
	case r.File != nil:
		return r.File.Path
	case r.Binary != nil:
		return r.Binary.Path
	case r.Mount != nil:
		return r.Mount.Path
	}
	return ""
}
