package components

import (
	"slices"

	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/node"
)

// programs returns the directory of the programs on n's machine.
func (in *Input) programs(n config.Node) string { return in.Facts[n.Name].Layout.Programs() }

// pathEnvironment returns the PATH of containerd and the kubelet, if systemd's default lacks the programs.
func (in *Input) pathEnvironment(n config.Node) []string {
	if !in.Facts[n.Name].Layout.OptPrograms {
		return nil
	}
	return []string{"PATH=" + layout.OptPrograms + ":/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"}
}

// loginPath returns the file that adds the programs to the PATH of login shells, if they are not in the usual one.
func (in *Input) loginPath(n config.Node) []node.Resource {
	if !in.Facts[n.Name].Layout.OptPrograms {
		return nil
	}
	return []node.Resource{textFile("/etc/profile.d/slipway.sh", 0o644, []byte(`PATH="$PATH:`+layout.OptPrograms+"\"\n"))}
}

// bindMounts returns the mounts that put n's data into its data directory, and those that lift noexec.
func (in *Input) bindMounts(n config.Node) (out []node.Mount) {
	if dataDirectory := in.Cluster.DataDir(n); dataDirectory != "" {
		for _, dir := range layout.DataPaths() {
			if dir != layout.Etcd || n.Role == config.ControlPlane {
				out = append(out, node.Mount{Path: dir, Source: layout.DataSource(dataDirectory, dir)})
			}
		}
	}
	for _, dir := range in.Facts[n.Name].Layout.NoExec {
		out = append(out, node.Mount{Path: dir, Source: dir})
	}
	return out
}

// mounts returns n's bind mounts as resources.
func (in *Input) mounts(n config.Node) (out []node.Resource, err error) {
	for _, m := range in.bindMounts(n) {
		out = append(out, node.Resource{Mount: &m})
	}
	return out, nil
}

// mountsOf returns the bind mounts that a unit makes before it starts. While their disk is missing, the unit fails and
// systemd tries again. Each mount has one unit, so that two never make it at once.
func (in *Input) mountsOf(n config.Node, unit string) []node.Mount {
	return slices.DeleteFunc(in.bindMounts(n), func(m node.Mount) bool {
		return (m.Path == layout.Kubelet || m.Path == layout.Etcd) != (unit == layout.KubeletService)
	})
}
