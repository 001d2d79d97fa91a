package kubeadm

import (
	"fmt"
	"maps"
	"path"
	"reflect"
	"slices"
	"strings"

	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/kubeadm/effective"
)

func imagesPath(keys ...string) effective.Path {
	return effective.PathOf(append([]string{"plugins", effective.ImagesPlugin}, keys...)...)
}

func runtimePath(keys ...string) effective.Path {
	return effective.PathOf(append([]string{"plugins", effective.RuntimePlugin}, keys...)...)
}

// compareContainerd compares the settings of each node's containerd with those that Slipway would write.
func (r *reading) compareContainerd() {
	r.readRuntimes()
	r.compareRegistries()
	in, keep := r.target(), map[string]effective.Fields{}
	if in == nil {
		return
	}
	for _, n := range r.declared(in) {
		m := r.Machines[n.Name]
		if m == nil {
			continue
		}
		rendered, err := in.ContainerdConfig(n)
		if err != nil {
			r.refuse("correct the containerd blocks", "containerd of %s cannot be compared: %v", n.Name, err)
			continue
		}
		keep[n.Name] = effective.Fields{}
		// Where these two are off, Slipway may turn them on, and pods would notice.
		is := effective.Fields{runtimePath("enable_selinux"): false, systemdCgroup("runc"): false}
		maps.Copy(is, m.Containerd.Config)
		will := effective.Flatten(rendered)
		for _, p := range is.Paths() {
			d := difference{node: n.Name, program: "containerd", path: p, is: is[p], will: will[p]}
			_, isSet := m.Containerd.Config[p]
			if (!effective.Equal(d.is, d.will) || isSet && d.will == nil) && !r.isHandledApart(d, will) {
				d.essential = essentialContainerdField(p, in.Cluster)
				r.compareField(d, keep[n.Name])
			}
		}
		r.compareUnit(n.Name, "containerd", m.Containerd.Unit)
		for _, f := range effective.ParseFlags(m.Containerd.Unit.Command) {
			if f.Name == "root" || f.Name == "state" {
				r.add(n.Name, Finding{What: "its containerd has --" + f.Name + "=" + f.Value, Refused: true,
					Remedy: essentialContainerdField("root", in.Cluster)})
			} else if f.Name != "config" && f.Name != "c" {
				r.lose(n.Name, "containerd.--"+f.Name, "write it into config.toml first", "it is %s", show(f.Name, f.Value))
			}
		}
	}
	r.cluster.Containerd = r.overlays(keep)
}

func systemdCgroup(runtime string) effective.Path {
	return runtimePath("containerd", "runtimes", runtime, "options", "SystemdCgroup")
}

// isHandledApart reports whether d needs no field in a containerd block. will is Slipway's configuration.
func (r *reading) isHandledApart(d difference, will effective.Fields) bool {
	keys := d.path.Keys()
	switch {
	case d.path.Under(imagesPath("registry")): // see compareRegistries
	case d.path == imagesPath("pinned_images", "sandbox"):
		r.tellOf(d.node, "new pods get the pause image of Slipway's bundle, in place of %s", show("", d.is))
	case d.path == runtimePath("containerd", "runtimes", "runc", "options", "BinaryName") &&
		path.Base(fmt.Sprint(d.is)) == "runc":
		r.tellOf(d.node, "new containers run with Slipway's runc, in place of %s", show("", d.is))
	case d.path == runtimePath("cni", "bin_dirs") || d.path == runtimePath("cni", "conf_dir"):
		return strings.ReplaceAll(effective.Format(d.is), `/"`, `"`) == effective.Format(d.will) || r.hasOwnFlannel(d)
	case len(keys) > 5 && d.path.Under(runtimePath("containerd", "runtimes")) && keys[4] != "runc":
		if will[runtimePath("containerd", "runtimes", keys[4], "runtime_type")] == nil {
			r.lose(d.node, "containerd.runtime."+keys[4], "keep it with a runtime block", "pods can select this runtime")
			return true
		}
		// Tools copy all defaults of runc into a new runtime.
		return d.is == "podsandbox" || d.will == nil && effective.IsZero(d.is)
	default:
		return false
	}
	return true
}

// hasOwnFlannel reports whether Slipway's flannel, which brings its plugins, makes the directories of d unnecessary.
func (r *reading) hasOwnFlannel(d difference) bool {
	if !r.cluster.Network.HasFlannel() || d.path != runtimePath("cni", "bin_dirs") {
		return false
	}
	r.tellOf(d.node, "containerd takes CNI plugins from %s, in place of %s", layout.CNIPlugins, show("", d.is))
	return true
}

// essentialContainerdField returns the remedy if running or new pods depend on the field at p, and otherwise "".
func essentialContainerdField(p effective.Path, file *config.Cluster) string {
	switch {
	case p == "root" || p == "state":
		return "running containers would be lost. Drain the node, and move the data to containerd's default " +
			"directory, or mount it there"
	case p == imagesPath("snapshotter"):
		return "running containers would be lost. Drain the node, and move it to overlayfs first"
	case p == systemdCgroup("runc"):
		return essentialKubeletFields()["cgroupDriver"]
	case !file.Network.HasFlannel() && slices.Contains([]effective.Path{runtimePath("cni", "bin_dirs"),
		runtimePath("cni", "conf_dir"), runtimePath("cni", "conf_template")}, p):
		return "new pods could not start. Move the pod network's plugins to " + layout.CNIPlugins +
			" and its configuration to " + layout.PodNetworks + " first, and set containerd to these"
	}
	return ""
}

// readRuntimes declares each runtime other than runc for the nodes that have it.
func (r *reading) readRuntimes() {
	found, holders := map[string]config.Runtime{}, map[string][]string{}
	for _, n := range r.cluster.Nodes {
		m := r.Machines[n.Name]
		if m == nil {
			continue
		}
		for _, p := range m.Containerd.Config.Paths() {
			keys := p.Keys()
			if len(keys) != 6 || p != runtimePath("containerd", "runtimes", keys[4], "runtime_type") || keys[4] == "runc" {
				continue
			}
			option := func(name string) string {
				return m.Containerd.Config.Text(append(keys[:5:5], "options", name)...)
			}
			runtime := config.Runtime{Name: keys[4], Shim: m.Containerd.Config.Text(keys...), Config: option("ConfigPath")}
			if runtime.Shim == "io.containerd.runc.v2" && option("BinaryName") != "" {
				runtime = config.Runtime{Name: keys[4], Program: option("BinaryName")}
			}
			if first, seen := found[runtime.Name]; !seen || reflect.DeepEqual(first, runtime) {
				found[runtime.Name], holders[runtime.Name] = runtime, append(holders[runtime.Name], n.Name)
			}
		}
	}
	for _, name := range slices.Sorted(maps.Keys(found)) {
		runtime := found[name]
		if !r.isValid(func(c *config.Cluster) { c.Runtimes = []config.Runtime{runtime} }) {
			continue // reported with the fields
		}
		if len(holders[name]) < len(r.cluster.Nodes) {
			if runtime.Nodes = r.selector(holders[name]); runtime.Nodes == nil {
				runtime.Nodes = r.label(holders[name], "runtime.slipway.dev/"+name)
			}
		}
		r.cluster.Runtimes = append(r.cluster.Runtimes, runtime)
	}
}

// label gives the named nodes a new label, and returns it.
func (r *reading) label(names []string, key string) map[string]string {
	for i, n := range r.cluster.Nodes {
		if slices.Contains(names, n.Name) {
			r.cluster.Nodes[i].Labels = map[string]string{key: "true"}
			maps.Copy(r.cluster.Nodes[i].Labels, n.Labels)
		}
	}
	return map[string]string{key: "true"}
}
