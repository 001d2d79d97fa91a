package facts

import (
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
	"github.com/slipway/slipway/internal/node/machine"
	"github.com/slipway/slipway/internal/node/resource"
)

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
