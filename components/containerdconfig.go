package components

import (
	"fmt"

	"github.com/pelletier/go-toml/v2"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/config/kubeflags"
	"github.com/slipway/slipway/templates"
)

// ContainerdConfig returns the fields of containerd's config.toml on n: Slipway's, with those of the cluster file merged
// over them. It returns an error if the cluster file sets a protected field.
func (in *Input) ContainerdConfig(n config.Node) (map[string]any, error) {
	own, err := in.ownContainerdFile(n)
	if err != nil {
		return nil, err
	}
	var fields map[string]any
	if err := toml.Unmarshal(own, &fields); err != nil {
		return nil, fmt.Errorf("parse the settings of containerd: %w", err)
	}
	if fields, err = withOverlay(kubeflags.Containerd, fields, in.Cluster.Containerd.For(n)); err != nil {
		return nil, err
	}
	setCgroupDriver(fields, systemdCgroup(in.Facts[n.Name]))
	return fields, nil
}

// setCgroupDriver sets SystemdCgroup for each runtime of runc's shim that lacks it. The kubelet takes its cgroup driver
// from the default runtime, and the other runtimes must have the same one.
func setCgroupDriver(fields map[string]any, systemd bool) {
	found, _, _ := unstructured.NestedFieldNoCopy(fields, "plugins", "io.containerd.cri.v1.runtime", "containerd", "runtimes")
	runtimes, _ := found.(map[string]any)
	for _, r := range runtimes {
		runtime, _ := r.(map[string]any)
		options, _ := runtime["options"].(map[string]any)
		if runtime["runtime_type"] == "io.containerd.runc.v2" && options["SystemdCgroup"] == nil {
			config.Merge(runtime, map[string]any{"options": map[string]any{"SystemdCgroup": systemd}})
		}
	}
}

// containerdFile returns the text of config.toml. Without an overlay, it keeps the comments of the template.
func (in *Input) containerdFile(n config.Node) ([]byte, error) {
	overlay := in.Cluster.Containerd.For(n)
	if len(overlay) == 0 {
		return in.ownContainerdFile(n)
	}
	fields, err := in.ContainerdConfig(n)
	if err != nil {
		return nil, err
	}
	text, err := toml.Marshal(fields)
	return append(headerFor(overlay), text...), err
}

func (in *Input) ownContainerdFile(n config.Node) ([]byte, error) {
	facts := in.Facts[n.Name]
	return templates.Render("containerd.toml", map[string]any{
		"Pause":               in.ref("pause"),
		"RestrictOOMScoreAdj": !facts.CapResource,
		"SystemdCgroup":       systemdCgroup(facts),
		"Programs":            in.programs(n),
		"SELinux":             in.runtimeDomain(n.Name) != "",
		"Runtimes":            in.runtimesOf(n),
	})
}
