package facts

import (
	"cmp"
	"context"
	"path/filepath"
	"slices"

	"golang.org/x/sys/unix"

	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/node/inventory"
	"github.com/slipway/slipway/internal/node/machine"
	"github.com/slipway/slipway/internal/node/resource"
)

// gatherLayout returns the machine's [node.Layout]. It asks systemd only if systemd is set.
func gatherLayout(
	ctx context.Context, m machine.Machine, inv *inventory.Inventory, ask node.FactsRequest, systemd bool,
) (l node.Layout, err error) {
	if l = installedLayout(inv); !l.Installed {
		if l.OptPrograms, err = needsOptPrograms(m); err != nil {
			return l, err
		}
	}
	l.FileSystems = map[string]node.FileSystem{}
	written := []string{
		l.Programs(), layout.CNIPlugins, layout.Home, layout.PodLogs, "/etc", layout.Kubernetes, layout.Units, "/var/lib/cni",
	}
	if ask.Volumes != "" {
		written = append(written, ask.Volumes)
	}
	for _, dir := range append(written, layout.DataPaths()...) {
		if l.FileSystems[dir], err = describeFileSystem(m, layout.DataSource(storedIn(l, ask), dir)); err != nil {
			return l, err
		}
	}
	// A new mount would hide the volumes of running pods.
	if !l.Installed && !m.Exists(layout.KubeletConfig) {
		for _, dir := range []string{l.Programs(), layout.CNIPlugins, layout.Containerd, layout.Kubelet} {
			if l.FileSystems[dir].NoExec && layout.DataSource(ask.DataDirectory, dir) == dir {
				l.NoExec = append(l.NoExec, dir)
			}
		}
		slices.Sort(l.NoExec)
	}
	if err := inspectDataDirectory(m, inv, ask, &l); err != nil {
		return l, err
	}
	l.MissingTools = findMissingTools(ctx, m, inv)
	for _, services := range ask.Services {
		_, err := routeTo(services.Addr().Next().AsSlice())
		l.NoServiceRoute = l.NoServiceRoute || err != nil
	}
	if l.AcceptRA, err = acceptRAKeys(m, inv); err != nil {
		return l, err
	}
	if systemd {
		err = findNetworkManagers(ctx, m, &l)
	}
	return l, err
}

// installedLayout returns what the inventory says of the layout.
func installedLayout(inv *inventory.Inventory) (l node.Layout) {
	l.OptPrograms = inv.Entry(node.KindBinary.ID(layout.OptPrograms+"/containerd")) != nil
	l.Installed = l.OptPrograms || inv.Entry(node.KindBinary.ID(layout.Programs+"/containerd")) != nil
	l.OwnServiceRoute = inv.Entry(node.KindUnit.ID(layout.RouteService)) != nil
	for _, e := range inv.Entries {
		switch {
		case e.ID.Kind() != node.KindMount:
		case e.Source == e.ID.Name():
			l.NoExec = append(l.NoExec, e.Source)
		default:
			l.DataDirectory = filepath.Dir(e.Source)
		}
	}
	slices.Sort(l.NoExec)
	return l
}

// storedIn returns the data directory in which to look for the node's data. It returns "" for an installed node, which
// has its data at the usual paths.
func storedIn(l node.Layout, ask node.FactsRequest) string {
	if l.Installed {
		return ""
	}
	return ask.DataDirectory
}

// needsOptPrograms reports whether the programs, or the kubelet's directory of volume plugins, cannot be in /usr.
func needsOptPrograms(m machine.Machine) (bool, error) {
	for _, dir := range []string{"/usr/libexec", "/usr/local/share", layout.Programs} {
		if _, st, err := statFS(m, dir); err != nil || st.Flags&unix.ST_RDONLY != 0 {
			return err == nil, err
		}
	}
	return false, nil
}

// inspectDataDirectory sets l.MissingDisk, l.EtcdUnbound, l.UnsafePaths and l.ForeignData.
func inspectDataDirectory(m machine.Machine, inv *inventory.Inventory, ask node.FactsRequest, l *node.Layout) (err error) {
	dataDirectory := cmp.Or(l.DataDirectory, storedIn(*l, ask))
	if dataDirectory == "" {
		return nil
	}
	if l.MissingDisk, err = resource.UnmountedInFstab(m, dataDirectory); err != nil {
		return err
	}
	for _, dir := range layout.DataPaths() {
		if err := inspectSource(m, inv, node.Mount{Path: dir, Source: layout.DataSource(dataDirectory, dir)}, l); err != nil {
			return err
		}
	}
	return nil
}

// inspectSource adds to l what is wrong with one directory in the data directory.
func inspectSource(m machine.Machine, inv *inventory.Inventory, b node.Mount, l *node.Layout) error {
	unsafe, err := resource.FindUnsafePath(m, b)
	if err != nil {
		return err
	}
	if unsafe != nil && !slices.Contains(l.UnsafePaths, *unsafe) {
		l.UnsafePaths = append(l.UnsafePaths, *unsafe)
	}
	switch e := inv.Entry(node.KindMount.ID(b.Path)); {
	case e == nil || !e.Made:
		foreign, err := resource.HoldsForeignData(m, b)
		if foreign {
			l.ForeignData = append(l.ForeignData, b.Source)
		}
		return err
	case !resource.IsMarkedSource(m, inv, b.Source):
		l.MissingDisk, l.OwnMark = filepath.Dir(b.Source), inv.DataMark
		if found := m.FirstLine(layout.DataMark(b.Source)); found != inv.DataMark {
			l.ForeignMark = cmp.Or(l.ForeignMark, found)
		}
	case b.Path == layout.Etcd && m.Exists(b.Source+"/member"):
		mounted, err := resource.IsMounted(m, b.Source, b.Path)
		l.EtcdUnbound = !mounted
		return err
	}
	return nil
}
