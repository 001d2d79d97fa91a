package facts

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/node/etcddata"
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
	if ask.Services.IsValid() {
		_, err := routeTo(ask.Services.Addr().Next().AsSlice())
		l.NoServiceRoute = err != nil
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

// inspectDataDirectory sets l.MissingDisk and l.ForeignData.
func inspectDataDirectory(m machine.Machine, inv *inventory.Inventory, ask node.FactsRequest, l *node.Layout) (err error) {
	for _, e := range inv.Entries {
		if e.ID.Kind() == node.KindMount && e.Made && e.Source != e.ID.Name() && !m.Exists(e.Source) {
			l.MissingDisk = l.DataDirectory
			return nil
		}
	}
	dataDirectory := cmp.Or(l.DataDirectory, storedIn(*l, ask))
	if dataDirectory == "" {
		return nil
	}
	if source := layout.DataSource(dataDirectory, layout.Etcd); l.Installed && m.Exists(source+"/member") {
		// The disk has come late. etcd's data would count as lost.
		if mounted, err := resource.IsMounted(m, source, layout.Etcd); err != nil || !mounted {
			l.MissingDisk = dataDirectory
			return err
		}
	}
	if l.MissingDisk, err = resource.UnmountedInFstab(m, dataDirectory); err != nil || l.Installed {
		return err
	}
	for _, dir := range layout.DataPaths() {
		source := layout.DataSource(dataDirectory, dir)
		entries, err := os.ReadDir(m.Path(source))
		if errors.Is(err, unix.ENOTDIR) || slices.ContainsFunc(entries, func(e fs.DirEntry) bool {
			return e.Name() != "lost+found" && (dir != layout.Etcd || !strings.HasPrefix(e.Name(), etcddata.AsidePrefix))
		}) {
			l.ForeignData = append(l.ForeignData, source)
		} else if err := machine.Ignore(fs.ErrNotExist, err); err != nil {
			return err
		}
	}
	return nil
}
