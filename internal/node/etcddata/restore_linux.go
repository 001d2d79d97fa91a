package etcddata

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strconv"

	"github.com/slipway/slipway/distro/addons/rmtree"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/node/files"
	"github.com/slipway/slipway/internal/node/machine"
)

const (
	// originFile names the file inside the data that says which restore or recovery made it. etcd ignores the file.
	originFile = "slipway-restore.json"
)

// Restore replaces the machine's etcd data with the snapshot that it reads from r. It builds the new data first, and
// then moves the old data aside. etcd must be stopped.
//
// It locks the machine. Data that the same restore has made already is kept, because it may have served requests. After
// an interruption, call it again.
func Restore(ctx context.Context, m machine.Machine, s node.EtcdRestoreRequest, r io.Reader) error {
	if !operationID.MatchString(s.ID) {
		return fmt.Errorf("etcd-restore: %q is no name of a restore", s.ID)
	}
	beside := m.Path(layout.Etcd, "restore-"+s.ID)
	return replace(ctx, m, s.ID, beside, "restored from the snapshot", func() error {
		// Take the directory from etcd's user, who could otherwise change what root creates here. The next converge
		// gives it back before etcd starts.
		if err := os.MkdirAll(m.Path(layout.Etcd), 0o700); err != nil {
			return err
		}
		if err := os.Chown(m.Path(layout.Etcd), os.Getuid(), os.Getgid()); err != nil {
			return err
		}
		if err := rmtree.RemoveAll(beside); err != nil { // of a run that was cut off
			return err
		}
		if err := os.MkdirAll(beside, 0o700); err != nil {
			return err
		}
		disk, err := Disk(m)
		if err != nil {
			return err
		}
		if disk.Free < s.SpaceNeeded() {
			return fmt.Errorf("%s has %d MiB free, and restoring takes %d MiB beside the data that is there: free some space there", layout.Etcd, disk.Free>>20, s.SpaceNeeded()>>20)
		}
		return restoreSnapshot(ctx, m, s, r, beside)
	})
}

// restoreSnapshot makes the data in a directory beside, with the mark in it.
func restoreSnapshot(ctx context.Context, m machine.Machine, s node.EtcdRestoreRequest, r io.Reader, beside string) error {
	snapshot, data := filepath.Join(beside, "snapshot.db"), filepath.Join(beside, "data")
	h := sha256.New()
	err := files.Replace(snapshot, 0o600, os.Getuid(), func(w io.Writer) error {
		n, err := io.Copy(io.MultiWriter(w, h), io.LimitReader(r, s.Size+1))
		if err == nil && n > s.Size {
			err = fmt.Errorf("there is more of it than the %d bytes that it was to have", s.Size)
		}
		return err
	})
	if err != nil {
		return fmt.Errorf("take in the snapshot: %w", err)
	}
	if got := hex.EncodeToString(h.Sum(nil)); got != s.SHA256 {
		return fmt.Errorf("the snapshot arrived damaged: its sha256 is %s, not %s", got, s.SHA256)
	}
	m.Emit(event.Event{Kind: event.Progress, Subject: "etcd data", Message: "restoring the snapshot"})
	_, err = machine.Output(ctx, nil, findEtcdutl(m), "snapshot", "restore", snapshot, "--data-dir="+data,
		"--name="+s.Member,
		"--initial-cluster="+s.InitialCluster, "--initial-cluster-token="+s.Token, "--initial-advertise-peer-urls="+s.PeerURL,
		"--bump-revision="+strconv.FormatInt(s.Revision, 10), "--mark-compacted")
	if err != nil {
		return err
	}
	member := filepath.Join(data, "member")
	if err := files.ReplacePrivate(filepath.Join(member, filepath.Base(s.Mark.Path)), s.Mark.Content); err != nil {
		return err
	}
	return writeOrigin(member, s.ID)
}

// findEtcdutl returns the path of the installed etcdutl.
func findEtcdutl(m machine.Machine) string { return m.Path(layout.FindPrograms(m.Root), "etcdutl") }
