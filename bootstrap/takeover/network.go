package takeover

import (
	"context"
	"path"
	"regexp"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/internal/event"
	"github.com/slipway/slipway/internal/layout"
	"github.com/slipway/slipway/internal/spec"
)

// adoptNetwork lets new pods get their network from Slipway's flannel. A network of the user's keeps its configuration.
func adoptNetwork(ctx context.Context, f *fleet.Fleet) error {
	if !f.Cluster.Network.HasFlannel() {
		return nil
	}
	return f.EachStage("network", f.WithRole(spec.ControlPlane, spec.Worker), func(m *fleet.Machine, sink event.Sink) error {
		return m.Agent.AdoptNetwork(ctx, sink)
	})
}

// otherCNIDirectory finds a place of CNI plugins or their configuration that Slipway's containerd does not look at, such as Debian's /usr/lib/cni.
func otherCNIDirectory(config string) string {
	settings := regexp.MustCompile(`(?m)^\s*(?:bin_dirs?|conf_dir|conf_template)\s*=\s*(\[[^\]]*|[^#\n]*)`)
	paths := regexp.MustCompile(`['"](/[^'"]*)['"]`)
	for _, setting := range settings.FindAllStringSubmatch(config, -1) {
		for _, found := range paths.FindAllStringSubmatch(setting[1], -1) {
			if dir := path.Clean(found[1]); dir != layout.CNIPlugins && dir != layout.PodNetworks {
				return dir
			}
		}
	}
	return ""
}
