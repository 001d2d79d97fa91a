package facts

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"unsafe"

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
	l.OwnIPTables = inv.Entry(node.KindFile.ID(l.Programs()+"/iptables")) != nil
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

// measureDisks sets the size and the free space of each directory that a cluster fills, and of ask.Disks.
func measureDisks(m machine.Machine, f *node.Facts, ask node.FactsRequest) error {
	f.DiskFree, f.DiskTotal, f.FileSystem = map[string]int64{}, map[string]int64{}, map[string]uint64{}
	filled := []string{"/", f.Layout.Programs(), layout.CNIPlugins, layout.Home, layout.PodLogs, "/run"}
	for _, path := range slices.Concat(filled, layout.DataPaths(), ask.Disks) {
		there, st, err := statFS(m, layout.DataSource(storedIn(f.Layout, ask), path))
		if err != nil {
			return err
		}
		var on unix.Stat_t
		if err := unix.Stat(m.Path(there), &on); err != nil {
			return fmt.Errorf("look at %s: %w", there, err)
		}
		if path == "/" && st.Flags&unix.ST_RDONLY != 0 {
			continue // an image of the system, which is always full
		}
		f.DiskFree[path], f.DiskTotal[path] = int64(st.Bavail)*st.Bsize, int64(st.Blocks)*st.Bsize
		f.FileSystem[path] = on.Dev
	}
	return nil
}

// statFS describes the file system of path. If path does not exist, it describes that of the nearest parent that does.
// It returns the path that it has measured.
func statFS(m machine.Machine, path string) (there string, st unix.Statfs_t, err error) {
	there = filepath.Join("/", strings.TrimPrefix(machine.Resolve(m.Path(path)), m.Root))
	err = unix.Statfs(m.Path(there), &st)
	for errors.Is(err, fs.ErrNotExist) && there != "/" {
		there = filepath.Dir(there)
		err = unix.Statfs(m.Path(there), &st)
	}
	if err != nil {
		return "", st, fmt.Errorf("measure %s: %w", there, err)
	}
	return there, st, nil
}

// describeFileSystem returns the file system that holds path, or would hold it.
func describeFileSystem(m machine.Machine, path string) (node.FileSystem, error) {
	there, st, err := statFS(m, path)
	if err != nil {
		return node.FileSystem{}, err
	}
	const zfsMagic = 0x2fc12fc1
	out := node.FileSystem{
		ReadOnly: st.Flags&unix.ST_RDONLY != 0, NoExec: st.Flags&unix.ST_NOEXEC != 0,
		Inodes: int64(st.Files), FreeInodes: int64(st.Ffree),
		Type: map[int64]string{
			unix.TMPFS_MAGIC: "tmpfs", unix.RAMFS_MAGIC: "tmpfs", unix.OVERLAYFS_SUPER_MAGIC: "overlay", zfsMagic: "zfs",
			unix.NFS_SUPER_MAGIC: "nfs", unix.CIFS_SUPER_MAGIC: "cifs", unix.SMB2_SUPER_MAGIC: "cifs",
			unix.CEPH_SUPER_MAGIC: "cephfs", unix.V9FS_MAGIC: "9p", unix.FUSE_SUPER_MAGIC: "fuse",
			unix.ECRYPTFS_SUPER_MAGIC: "ecryptfs", unix.MSDOS_SUPER_MAGIC: "vfat", unix.EXFAT_SUPER_MAGIC: "exfat",
		}[st.Type],
	}
	if st.Type == unix.XFS_SUPER_MAGIC {
		if has, err := hasFtype(m.Path(there)); err != nil {
			return out, fmt.Errorf("ask XFS at %s for its features: %w", there, err)
		} else if !has {
			out.Type = node.XFSWithoutFtype
		}
	}
	var on unix.Stat_t
	if err := unix.Stat(m.Path(there), &on); err != nil {
		return out, fmt.Errorf("look at %s: %w", there, err)
	}
	const mmcBlockMajor = 179 // Documentation/admin-guide/devices.txt of Linux
	out.SDCard = unix.Major(on.Dev) == mmcBlockMajor
	out.MountPoint, err = resource.MountPoint(m, there)
	return out, err
}

// hasFtype reports whether the XFS at dir stores file types in directories. Source: fs/xfs/libxfs/xfs_fs.h of Linux.
func hasFtype(dir string) (bool, error) {
	const (
		geometryV1 = 0x80705864 // XFS_IOC_FSGEOMETRY_V1
		flagsIndex = 23         // of the field flags, in 32-bit words
		ftype      = 1 << 16    // XFS_FSOP_GEOM_FLAGS_FTYPE
	)
	f, err := os.Open(dir)
	if err != nil {
		return false, err
	}
	defer f.Close()
	var geometry [28]uint32
	if _, _, errno := unix.Syscall(unix.SYS_IOCTL, f.Fd(), geometryV1, uintptr(unsafe.Pointer(&geometry))); errno != 0 {
		return false, errno
	}
	return geometry[flagsIndex]&ftype != 0, nil
}
