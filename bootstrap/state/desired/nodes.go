package desired

import (
	"maps"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/components"
	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/client/kube"
	"github.com/slipway/slipway/internal/config"
)

// Nodes returns the labels, taints and provider IDs that the Nodes of f's machines must have.
func Nodes(f *fleet.Fleet) []kube.DesiredNode {
	in := components.Input{Cluster: f.Cluster}
	var out []kube.DesiredNode
	for _, m := range f.WithRole(config.ControlPlane, config.Worker) {
		desired := kube.DesiredNode{Name: m.Node.Name, Labels: map[string]string{}, Taints: in.Taints(m.Node)}
		maps.Copy(desired.Labels, m.Node.Labels)
		desired.Labels[layout.RoleLabelPrefix+string(m.Node.Role)] = ""
		if f.Cluster.Cloud == config.OwnCloud { // its controller sets these only once, and only on new Nodes
			desired.ProviderID = components.ProviderID(f.Cluster, desired.Name)
			for _, l := range config.CloudLabels() {
				if value, ok := desired.Labels[l.Key]; ok {
					desired.Labels[l.OldKey] = value
				}
			}
		}
		out = append(out, desired)
	}
	return out
}
