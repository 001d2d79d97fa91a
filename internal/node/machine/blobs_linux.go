package machine

import (
	"errors"
	"io/fs"
	"path/filepath"

	"golang.org/x/sys/unix"

	"github.com/slipway/slipway/internal/base/blob"
	"github.com/slipway/slipway/internal/base/layout"
)

// BlobsDirName is the name of the blob store's directory inside [layout.Containerd]. The store is there if containerd
// has a mount of its own.
const BlobsDirName = "slipway-blobs"

// Blobs returns the machine's blob store. It is on the same mount as containerd's content store, so that blobs can be
// hard-linked there.
func (m Machine) Blobs() blob.Store {
	if home, err := mountOf(m.Path(layout.Home)); err == nil {
		if runtime, err := mountOf(m.Path(layout.Containerd)); err == nil && runtime != home {
			return blob.Store{Dir: m.Path(layout.Containerd, BlobsDirName)}
		}
	}
	return blob.Store{Dir: m.Path(layout.Home, "blobs")}
}

// mount tells mounts apart: links reach from one to another not even on the same device.
type mount struct {
	id           uint64 // 0 on kernels before 5.8
	major, minor uint32
}

// mountOf returns the mount that holds path, or its nearest existing parent.
func mountOf(path string) (mount, error) {
	var st unix.Statx_t
	err := unix.Statx(unix.AT_FDCWD, path, 0, unix.STATX_MNT_ID, &st)
	for errors.Is(err, fs.ErrNotExist) && path != "/" {
		path = filepath.Dir(path)
		err = unix.Statx(unix.AT_FDCWD, path, 0, unix.STATX_MNT_ID, &st)
	}
	return mount{st.Mnt_id, st.Dev_major, st.Dev_minor}, err
}
