package etcddata

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"

	"golang.org/x/sys/unix"

	"github.com/slipway/slipway/distro/addons/rmtree"
	"github.com/slipway/slipway/internal/base/blob"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/base/pipe"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/node/files"
	"github.com/slipway/slipway/internal/node/lock"
	"github.com/slipway/slipway/internal/node/machine"
)

// A restore has two calls. Prepare makes the new data while etcd still runs, and Restore only renames it.

const (
	// preparedPrefix begins the name of the directory in which a restore makes its data.
	preparedPrefix = "restore-"
	// verifiedFile, in the data, lets distro/etcd skip the comparison with the other members once.
	verifiedFile = "slipway-verified"
)

// Prepare makes new data from the snapshot that s names, beside the data in use. The new data has no join tokens. It
// deletes the blob, and what earlier restores have prepared. It locks the machine.
func Prepare(ctx context.Context, m machine.Machine, s node.EtcdRestoreRequest) error {
	if !operationID.MatchString(s.ID) {
		return fmt.Errorf("etcd-prepare: %q is no name of a restore", s.ID)
	}
	release, err := lock.Acquire(ctx, m)
	if err != nil {
		return err
	}
	defer release()
	if err := cmp.Or(DeletePrepared(m), os.MkdirAll(m.Path(layout.Etcd), 0o700)); err != nil {
		return err
	}
	disk, err := Disk(m)
	if err != nil {
		return err
	}
	if need := s.SpaceNeeded() - s.Packed.Size; disk.Free < need { // the blob may lie on the same disk
		return fmt.Errorf("%s has %d MiB free, and restoring takes %d MiB beside the data that is there: free some space there",
			layout.Etcd, disk.Free>>20, need>>20)
	}
	dir, err := makePrivateDir(m.Path(layout.Etcd, preparedPrefix+s.ID))
	if err != nil {
		return err
	}
	defer dir.Close()
	return restoreSnapshot(ctx, m, s, fmt.Sprintf("/proc/%d/fd/%d", os.Getpid(), dir.Fd()))
}

// makePrivateDir makes a directory, and opens it. etcd's user owns the parent, and can exchange the name for a link.
// So root must work only through the open file.
func makePrivateDir(path string) (*os.File, error) {
	if err := os.Mkdir(path, 0o700); err != nil {
		return nil, err
	}
	dir, err := os.OpenFile(path, os.O_RDONLY|unix.O_DIRECTORY|unix.O_NOFOLLOW, 0)
	if err != nil {
		return nil, err
	}
	info, err := dir.Stat()
	if names, _ := dir.Readdirnames(1); err == nil && (!isPrivateDir(info) || len(names) > 0) { // an empty one has io.EOF
		err = exchangedError(path)
	}
	if err != nil {
		return nil, errors.Join(err, dir.Close())
	}
	return dir, nil
}

func isPrivateDir(info fs.FileInfo) bool {
	user, _ := files.Owner(info)
	return info.IsDir() && user == os.Geteuid()
}

func exchangedError(path string) error {
	return fmt.Errorf("%s is not the folder that this restore has made: stop what runs as etcd's user, and run the restore again", path)
}

// restoreSnapshot makes the data in dir, with the mark in it.
func restoreSnapshot(ctx context.Context, m machine.Machine, s node.EtcdRestoreRequest, dir string) error {
	snapshot, data := filepath.Join(dir, "snapshot.db"), filepath.Join(dir, "data")
	if err := cmp.Or(unpackSnapshot(m, s, snapshot), m.Blobs().Remove(s.Packed.Digest)); err != nil {
		return fmt.Errorf("unpack the snapshot: %w", err)
	}
	m.Emit(event.Event{Kind: event.Progress, Subject: "etcd data", Message: "restoring the snapshot"})
	_, err := machine.Output(ctx, nil, findEtcdutl(m), "snapshot", "restore", snapshot, "--data-dir="+data,
		"--name="+s.Member,
		"--initial-cluster="+s.InitialCluster, "--initial-cluster-token="+s.Token, "--initial-advertise-peer-urls="+s.PeerURL,
		"--bump-revision="+strconv.FormatInt(s.Revision, 10), "--mark-compacted")
	if err := cmp.Or(err, os.Remove(snapshot)); err != nil {
		return err
	}
	member := filepath.Join(data, "member")
	if err := dropJoinTokens(member); err != nil {
		return err
	}
	if err := files.ReplacePrivate(filepath.Join(member, filepath.Base(s.Mark.Path)), s.Mark.Content); err != nil {
		return err
	}
	return writeOrigin(member, s.ID)
}

// unpackSnapshot writes the snapshot of s to a new file at path, and checks it.
func unpackSnapshot(m machine.Machine, s node.EtcdRestoreRequest, path string) error {
	packed, err := m.Blobs().Open(s.Packed.Digest)
	if err != nil {
		return err
	}
	defer packed.Close()
	unpacked, err := blob.Decompress(packed)
	if err != nil {
		return err
	}
	defer unpacked.Close()
	out, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	sum, progress := sha256.New(), pipe.Counter(event.Meter(event.SinkFunc(m.Emit), "etcd data", s.Size))
	n, err := io.Copy(io.MultiWriter(out, sum, progress), io.LimitReader(unpacked, s.Size+1))
	switch err, got := errors.Join(err, out.Close()), hex.EncodeToString(sum.Sum(nil)); {
	case err != nil:
		return err
	case n > s.Size:
		return fmt.Errorf("there is more of it than the %d bytes that it was to have", s.Size)
	case got != s.SHA256:
		return fmt.Errorf("it arrived damaged: its sha256 is %s, not %s", got, s.SHA256)
	}
	return nil
}

// DiscardPrepared deletes what [Prepare] has made, and the blob with the snapshot. It locks the machine.
func DiscardPrepared(ctx context.Context, m machine.Machine, packed node.Blob) error {
	release, err := lock.Acquire(ctx, m)
	if err != nil {
		return err
	}
	defer release()
	return errors.Join(DeletePrepared(m), m.Blobs().Remove(packed.Digest))
}

// DeletePrepared deletes what [Prepare] has made for a restore that was given up. The caller must hold the machine's lock.
func DeletePrepared(m machine.Machine) error {
	found, err := filepath.Glob(m.Path(layout.Etcd, preparedPrefix+"*"))
	for _, path := range found {
		err = errors.Join(err, rmtree.RemoveAll(path))
	}
	return err
}

// Restore replaces the machine's etcd data with what [Prepare] has made, and moves the old data aside. etcd must be stopped.
//
// It locks the machine. Data that the same restore has put in place is kept, because it may have served requests. After
// an interruption, call it again.
func Restore(ctx context.Context, m machine.Machine, s node.EtcdRestoreRequest) error {
	if !operationID.MatchString(s.ID) {
		return fmt.Errorf("etcd-restore: %q is no name of a restore", s.ID)
	}
	beside := m.Path(layout.Etcd, preparedPrefix+s.ID)
	return replace(ctx, m, s.ID, s.Member, beside, "restored from the snapshot", func() error {
		// Take the directory from etcd's user. The next converge gives it back before etcd starts.
		if err := os.Chown(m.Path(layout.Etcd), os.Getuid(), os.Getgid()); err != nil {
			return err
		}
		info, err := os.Lstat(beside)
		if err != nil {
			return err
		}
		member := filepath.Join(beside, "data", "member")
		if id, err := readOrigin(member); !isPrivateDir(info) || id != s.ID {
			return cmp.Or(err, exchangedError(beside))
		}
		return os.WriteFile(filepath.Join(member, verifiedFile), nil, 0o600)
	})
}
