package node

import (
	"fmt"
	"github.com/slipway/slipway/internal/base/layout"
	"maps"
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
	s.restartKubeletOnHugePages()
	return s, nil
}

// MemoryManagerState is the checkpoint of the kubelet's memory manager.
const MemoryManagerState = layout.Kubelet + "/memory_manager_state"

// restartKubeletOnHugePages makes the number of huge pages an input of the kubelet, which counts them only when it
// starts. It replaces the kubelet's unit in s.Resources with a copy.
func (s State) restartKubeletOnHugePages() {
	pagesID := KindSysctl.ID("vm.nr_hugepages")
	pages := slices.IndexFunc(s.Resources, func(r Resource) bool { return r.ID() == pagesID })
	kubelet := slices.IndexFunc(s.Resources, func(r Resource) bool { return r.ID() == KubeletUnitID })
	if pages < 0 || kubelet < 0 || slices.Contains(s.Resources[kubelet].Unit.RestartOn, pagesID) {
		return
	}
	unit := *s.Resources[kubelet].Unit
	unit.RestartOn, unit.Checkpoints = append(slices.Clone(unit.RestartOn), pagesID), maps.Clone(unit.Checkpoints)
	if unit.Checkpoints[MemoryManagerState] != "" { // it lists the huge pages, too
		unit.Checkpoints[MemoryManagerState] += " " + s.Resources[pages].Sysctl.Value
	}
	s.Resources[kubelet].Unit = &unit
}

// conflictsWithFile reports whether r and a file at path cannot both exist.
func (r Resource) conflictsWithFile(path string) bool {
	own := r.path()
	return strings.HasPrefix(own+"/", path+"/") || (r.File != nil || r.Binary != nil) &&
		strings.HasPrefix(path, own+"/")
}
