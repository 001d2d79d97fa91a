package node

import (
	"fmt"
	"slices"
	"strings"
)

// IsHost reports whether r comes from a host block of the operator's cluster file.
func (r Resource) IsHost() bool {
	return r.File != nil && r.File.Host || r.Sysctl != nil && r.Sysctl.Host || r.Module != nil && r.Module.Host
}

// WithHost returns a copy of s that also has the resources of host blocks. They follow the kernel settings and mounts of
// s. A sysctl or module replaces the same one of s. A file in the place of one of s is an error.
func (s State) WithHost(host []Resource) (State, error) {
	resources := slices.Clone(s.Resources)
	var added []Resource
	for _, h := range host {
		i := slices.IndexFunc(resources,
			func(r Resource) bool { return r.ID() == h.ID() || h.File != nil && r.conflictsWithFile(h.File.Path) })
		switch {
		case i < 0:
			added = append(added, h)
		case h.File == nil || resources[i].IsHost():
			resources[i] = h
		default:
			return s, fmt.Errorf("a host block has the file %s, and Slipway manages %s: remove it from the block",
				h.File.Path, resources[i].ID())
		}
	}
	at := 0
	for i, r := range resources {
		if r.Module != nil || r.Sysctl != nil || r.Mount != nil {
			at = i + 1
		}
	}
	s.Resources = slices.Insert(resources, at, added...)
	return s, nil
}

// conflictsWithFile reports whether r and a file at path cannot both exist.
func (r Resource) conflictsWithFile(path string) bool {
	own := r.path()
	return strings.HasPrefix(own+"/", path+"/") || (r.File != nil || r.Binary != nil) &&
		strings.HasPrefix(path, own+"/")
}
