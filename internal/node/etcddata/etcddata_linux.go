// Package etcddata inspects, restores and recovers the data directory of the machine's etcd member. It moves old data
// aside instead of deleting it.
package etcddata

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/client/etcd"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/node/files"
	"github.com/slipway/slipway/internal/node/inventory"
	"github.com/slipway/slipway/internal/node/machine"
)

// State reports whether the member's data is present, missing, moved aside, another member's, or never existed. It
// compares the marker files on disk with those that the inventory lists.
func State(m machine.Machine, inv *inventory.Inventory) (node.EtcdDataState, error) {
	marks, err := Markers(m, layout.EtcdMember)
	if err != nil {
		return "", err
	}
	var made []string
	for _, e := range inv.Entries {
		if e.Made && e.ID.IsFileWithPrefix(layout.EtcdMark) {
			made = append(made, filepath.Base(e.ID.Name()))
		}
	}
	ours := func(mark string) bool { return slices.Contains(made, mark) }
	started := func(mark string) bool { // restored data, and that of kubeadm, is in use before etcd records its start
		return ours(mark) && (m.Exists(layout.EtcdMember+"/"+mark+layout.EtcdStarted) ||
			etcd.IsUsed(m.Path(layout.EtcdMember, "snap", "db")))
	}
	switch there := HasLog(m); {
	case there && len(made) > 0 && len(marks) > 0 && !slices.ContainsFunc(marks, ours):
		return node.EtcdDataForeign, nil
	case there: // data without any mark is kubeadm's
		return node.EtcdDataPresent, nil
	case slices.ContainsFunc(marks, started): // only the log is lost
		return node.EtcdDataMissing, nil
	case len(made) == 0 || slices.ContainsFunc(marks, ours):
		return node.NoEtcdData, nil
	}
	for _, place := range []string{AsidePrefix + "*", AsidePrefix + "*/member"} {
		aside, err := Markers(m, filepath.Join(layout.Etcd, place))
		if err != nil {
			return "", err
		}
		if slices.ContainsFunc(aside, ours) {
			return node.EtcdDataAside, nil
		}
	}
	return node.EtcdDataMissing, nil
}

// HasLog reports whether the member's write-ahead log has a file. Without one, etcd would start as a new member.
func HasLog(m machine.Machine) bool {
	list, err := os.ReadDir(m.Path(layout.EtcdWAL))
	if err != nil {
		return !errors.Is(err, fs.ErrNotExist) // a log that cannot be read is not known to be lost
	}
	return slices.ContainsFunc(list, func(e fs.DirEntry) bool { return strings.HasSuffix(e.Name(), ".wal") })
}

// Markers returns the names of the marker files in folder. A marker shows which member the data in its directory
// belongs to. See [layout.EtcdMark].
func Markers(m machine.Machine, folder string) ([]string, error) {
	found, err := filepath.Glob(m.Path(folder, filepath.Base(layout.EtcdMark)+strings.Repeat("[0-9a-f]", 16)))
	for i := range found {
		found[i] = filepath.Base(found[i])
	}
	return found, err
}

// Disk returns the size and the free space of the file system that holds etcd's data.
func Disk(m machine.Machine) (node.EtcdDisk, error) {
	place := m.Path(layout.Etcd)
	dedicated, err := machine.IsWholeFileSystem(place)
	if err != nil {
		return node.EtcdDisk{}, err
	}
	var all unix.Statfs_t
	if err := unix.Statfs(place, &all); err != nil {
		return node.EtcdDisk{}, fmt.Errorf("%s: %w", place, err)
	}
	return node.EtcdDisk{Dedicated: dedicated, Size: int64(all.Blocks) * all.Bsize, Free: int64(all.Bfree) * all.Bsize}, nil
}

// What etcd does to its disk with each write, as its manual measures disks: small pieces are appended to a file, each
// synced.
// https://etcd.io/docs/v3.6/op-guide/hardware/#disks
const (
	syncPiece    = 2300 // bytes
	syncMost     = 300  // pieces
	syncDuration = time.Second
	syncLeast    = 5 // of fewer nothing can be said but by how much time they took
)

// MeasureFsync returns the 99th percentile of the time to append to a file and sync it, on the disk for etcd's data. It
// takes about a second, and leaves no file behind. dataDirectory is the node's, or "".
func MeasureFsync(m machine.Machine, dataDirectory string) (time.Duration, error) {
	dir := m.Path(layout.DataSource(dataDirectory, layout.Etcd))
	for {
		if _, err := os.Stat(dir); !errors.Is(err, fs.ErrNotExist) || dir == filepath.Dir(dir) {
			break
		}
		dir = filepath.Dir(dir)
	}
	f, err := os.CreateTemp(dir, ".slipway-sync-*")
	if err != nil {
		return 0, fmt.Errorf("measure the disk of %s: %w", dir, err)
	}
	defer f.Close()
	if err := os.Remove(f.Name()); err != nil {
		return 0, fmt.Errorf("measure the disk of %s: %w", dir, err)
	}
	piece := make([]byte, syncPiece)
	took, err := sample(time.Now, func() error {
		if _, err := f.Write(piece); err != nil {
			return err
		}
		if err := unix.Fdatasync(int(f.Fd())); err != nil {
			return fmt.Errorf("sync: %w", err)
		}
		return nil
	})
	if err != nil {
		return 0, fmt.Errorf("measure the disk of %s: %w", dir, err)
	}
	slices.Sort(took)
	return took[len(took)*99/100], nil
}

// sample takes down how long each write takes, until there are enough of them, or their time is up and there are a few.
func sample(now func() time.Time, write func() error) (took []time.Duration, err error) {
	for end := now().Add(syncDuration); len(took) < syncMost && (now().Before(end) || len(took) < syncLeast); {
		began := now()
		if err := write(); err != nil {
			return nil, err
		}
		took = append(took, now().Sub(began))
	}
	return took, nil
}

// asOwner calls do as the user who owns etcd's data. That user can plant links in the copy, through which root could
// overwrite any file. etcd also runs as that user, and must be able to read the result.
func asOwner(m machine.Machine, do func() error) error {
	info, err := os.Lstat(m.Path(layout.EtcdMember))
	if err != nil {
		return err
	}
	user, group := files.Owner(info)
	return asUser(user, group, do)
}

// asUser calls do with the effective user and group of the whole process changed. The real user stays root, so it can
// switch back.
func asUser(user, group int, do func() error) (err error) {
	was, wasGroup := os.Geteuid(), os.Getegid()
	if user == was {
		return do()
	}
	groups, err := syscall.Getgroups()
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, become(was, wasGroup, groups)) }()
	if err := become(user, group, nil); err != nil {
		return err
	}
	return do()
}

// become goes by way of root, who alone may change groups.
func become(user, group int, groups []int) error {
	if err := syscall.Setresuid(-1, 0, -1); err != nil {
		return err
	}
	if err := syscall.Setgroups(groups); err != nil {
		return err
	}
	if err := syscall.Setresgid(-1, group, -1); err != nil {
		return err
	}
	return syscall.Setresuid(-1, user, -1)
}
