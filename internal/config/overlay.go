package config

import (
	"maps"
	"slices"

	"k8s.io/apimachinery/pkg/runtime"

	"github.com/slipway/slipway/internal/config/hclfile"
)

// Overlay is the config attribute of a block: fields of a program's own configuration file, which are merged over
// Slipway's. Loading checks only their syntax. Commands that change the cluster check their names and values.
type Overlay struct {
	NodeGroup
	Config    map[string]any // as in an unstructured Kubernetes object, without nil
	Positions hclfile.Positions
}

// Overlays are the overlays of one program. A later one overrides an earlier one.
type Overlays []Overlay

// For merges the overlays that apply to n, and returns a new map.
func (overlays Overlays) For(n Node) map[string]any {
	merged := map[string]any{}
	for _, o := range overlays {
		if o.Selects(n) {
			Merge(merged, o.Config)
		}
	}
	return merged
}

// Merge copies the fields of overlay into base. Maps are merged key by key. All other values, including lists, replace
// those of base. base shares no memory with overlay afterwards.
func Merge(base, overlay map[string]any) {
	for key, value := range overlay {
		inner, isMap := value.(map[string]any)
		if existing, ok := base[key].(map[string]any); ok && isMap {
			Merge(existing, inner)
			continue
		}
		base[key] = runtime.DeepCopyJSONValue(value)
	}
}

// readOverlay reads the config attribute. It returns no overlay for a block without a label and without config.
func readOverlay(g NodeGroup, s hclfile.Section) Overlays {
	config, positions, ok := s.Object("config")
	if !ok && g.Name == "" {
		return nil
	}
	if !normalize(config) {
		s.Errorf(s.At("config"), "Bad value", "config holds a null in a list, or a text with a line break or an invisible character. Remove it.")
	}
	return Overlays{{NodeGroup: g, Config: config, Positions: positions}}
}

// dropRepeatedFields removes the fields from the overlays that repeat a setting of the network block. They are protected,
// and files that come from other tools often have them.
func (d *draft) dropRepeatedFields() {
	n := d.Network
	own := map[string]string{"clusterDomain": n.DNS, "mode": n.Proxy, "clusterCIDR": n.PodRange()}
	for _, o := range slices.Concat(d.Kubelet.Overlays, d.KubeProxy) {
		maps.DeleteFunc(o.Config, func(name string, value any) bool { return own[name] != "" && value == own[name] })
	}
}

// normalize removes the nulls from all maps in value, since null means "not set" in HCL. It reports whether the rest
// can be part of a stored declaration.
func normalize(value any) bool {
	switch v := value.(type) {
	case map[string]any:
		for key, inner := range v {
			if inner == nil {
				delete(v, key)
			} else if !hclfile.Printable(key) || !normalize(inner) {
				return false
			}
		}
	case []any:
		return !slices.ContainsFunc(v, func(item any) bool { return item == nil || !normalize(item) })
	case string:
		return hclfile.Printable(v)
	}
	return true
}

// overlays adds a block of the type name for each overlay.
func (w writer) overlays(name string, overlays Overlays) {
	for _, o := range overlays {
		w.group(name, o.NodeGroup, func(b writer) { b.object("config", o.Config) })
	}
}
