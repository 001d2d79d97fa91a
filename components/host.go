package components

import (
	"maps"
	"slices"

	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/node"
)

// host returns the resources of the host blocks that apply to n. Files come first, because they may hold the options of a
// module. Modules precede the parameters that they bring.
func (in *Input) host(n config.Node) (out []node.Resource) {
	h := in.Cluster.HostOf(n)
	for _, path := range slices.Sorted(maps.Keys(h.Files)) {
		f := h.Files[path]
		out = append(out, node.Resource{File: &node.File{Path: path, Mode: f.Mode, Content: f.Content, Secret: true,
			Host: true}})
	}
	for _, name := range h.Modules {
		out = append(out, node.Resource{Module: &node.Module{Name: name, Host: true}})
	}
	for _, key := range slices.Sorted(maps.Keys(h.Sysctls)) {
		out = append(out, node.Resource{Sysctl: &node.Sysctl{Key: key, Value: h.Sysctls[key], Host: true}})
	}
	return out
}
