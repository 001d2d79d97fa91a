package components

import (
	"path"
	"slices"

	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/templates"
)

// runtimeEndpoint is where containerd answers the kubelet and crictl.
const runtimeEndpoint = "unix:///run/containerd/containerd.sock"

// containerd is the container runtime with runc and, where pods have a network of their own, the CNI plugins.
func (in *Input) containerd(n config.Node) ([]node.Resource, error) {
	facts := in.Facts[n.Name]
	cfg, err := in.containerdFile(n)
	if err != nil {
		return nil, err
	}
	score := -999
	if !facts.CapResource {
		score = 0 // lowering the score needs the capability
	}
	unit, err := templates.Render("containerd.service", map[string]any{
		"OOMScoreAdjust": score, "Environment": slices.Concat(in.pathEnvironment(n), in.proxyEnvironment()),
		"Programs": in.programs(n), "Mounts": in.mountsOf(n, layout.ContainerdService), "Domain": in.runtimeDomain(n.Name),
	})
	if err != nil {
		return nil, err
	}
	var binaries []node.Resource
	for _, name := range []string{"containerd", "containerd-shim-runc-v2", "ctr", "runc"} {
		b, err := in.binary(name, in.programs(n)+"/"+name)
		if err != nil {
			return nil, err
		}
		binaries = append(binaries, b)
	}
	inputs := append([]node.Resource{
		textFile(layout.ContainerdConf, 0o644, cfg),
		textFile(layout.Units+"/containerd.service", 0o644, unit),
	}, in.noOverrides(n, layout.ContainerdService)...)
	out := append(binaries, dir(layout.Registries, 0o755))
	if n.Role != config.LoadBalancer {
		plugins, err := in.cniPlugins()
		if err != nil {
			return nil, err
		}
		out = append(out, plugins...)
	}
	out = append(out, inputs...)
	// A new runc or shim serves the next container; only containerd itself needs the restart.
	restart := append(ids(inputs), binaries[0].ID())
	return append(out, node.Resource{Unit: &node.Unit{Name: layout.ContainerdService, RestartOn: restart}}), nil
}

// cniPlugins are the standard ones. With a pod network of the user's they are shared: some networks expect them, and others, such as Calico, write
// their own over them.
func (in *Input) cniPlugins() (out []node.Resource, err error) {
	shared := !in.Cluster.Network.HasFlannel()
	if !shared {
		out = append(out, dir(layout.PodNetworks, 0o755))
	}
	for _, name := range []string{"bridge", "host-local", "loopback", "portmap"} {
		b, err := in.binary(name, path.Join(layout.CNIPlugins, name))
		if err != nil {
			return nil, err
		}
		b.Binary.Shared = shared
		out = append(out, b)
	}
	return out, nil
}

// systemdCgroup decides who makes cgroups: systemd where it owns a unified hierarchy, as upstream advises;
// cgroupfs under version 1 and where systemd is not in charge.
func systemdCgroup(f node.Facts) bool { return f.Cgroup == 2 && f.Systemd }
