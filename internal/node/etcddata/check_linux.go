package etcddata

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/slipway/slipway/distro/addons/rmtree"
	"github.com/slipway/slipway/internal/base/boltfile"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/base/scratch"
	"github.com/slipway/slipway/internal/client/etcd"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/node/machine"
)

// trialPrefix is the name prefix of the directories that hold temporary copies of the data. A new copy deletes leftover
// ones.
const trialPrefix = "copy-"

// Check starts a temporary etcd from a copy of the machine's data, and reports whether that works and how recent the
// data is. The data itself is not changed. The error is only that of ctx: other failures are in the result.
func Check(ctx context.Context, m machine.Machine) (s node.EtcdCheck, err error) {
	if !HasLog(m) {
		database := m.Path(layout.EtcdMember, "snap", "db")
		if s.HasData = etcd.IsUsed(database); s.HasData {
			s.Broken = "the log is missing from " + layout.EtcdWAL
			s.Revision, _ = etcd.ReadRevision(database) // it may be damaged, too
		}
		return s, nil
	}
	s.HasData = true
	err = withTrial(ctx, m, 1, func(t *trial) error {
		s.Last, s.Members = t.last, t.members
		is, err := t.client.Status(ctx)
		if err != nil {
			return err
		}
		s.Revision = is.Revision
		s.Written, err = t.client.LastWrite(ctx)
		return err
	}, func(t string) { s.Revision, _ = etcd.ReadRevision(t) }) // it is broken, and this may be, too
	if broken := new(brokenError); errors.As(err, &broken) {
		s.Broken = broken.why
	} else if err != nil && ctx.Err() == nil {
		s.Untried = err.Error()
	}
	return s, ctx.Err()
}

// Snapshot writes a packed snapshot of the member's data into to. It starts a temporary etcd from a copy of the data, so it
// needs neither quorum nor a running member.
func Snapshot(ctx context.Context, m machine.Machine, to io.Writer) error {
	return withTrial(ctx, m, 3, func(t *trial) error {
		_, err := t.client.StreamSnapshot(ctx, etcd.Passage{To: to, Temp: t.dir})
		return err
	}, nil)
}

// withTrial starts etcd from a copy of the data and calls use. If etcd does not start, it calls broken, unless that is
// nil, with the path of the copied database. The disk must have room times the size of the data free.
func withTrial(
	ctx context.Context, m machine.Machine, room int64, use func(*trial) error, broken func(database string),
) error {
	return asOwner(m, func() error {
		dir, err := scratch.New(m.Path(layout.Etcd), trialPrefix)
		if err != nil {
			return err
		}
		t, err := startTrial(ctx, m, dir.Path(""), "copy", room)
		if err == nil {
			err = errors.Join(use(t), t.kill())
		} else if broken != nil {
			broken((&trial{dir: dir.Path("")}).database())
		}
		return errors.Join(err, dir.Remove())
	})
}

const (
	// trialTimeout is how long etcd may take to start from a copy, and to end. With a large database on a busy machine
	// that is minutes.
	trialTimeout = 5 * time.Minute
	trialPoll    = 200 * time.Millisecond
	copyTries    = 5
	// Sockets in its working directory: etcd wants a host and a port in each URL, and takes both for the name of the
	// file.
	trialClient, trialPeer = "client:1", "peer:1"
)

// trial is a temporary etcd that runs on a copy of the machine's data, as the only member of its cluster. It has an
// empty network namespace, so no other member or client can reach it.
type trial struct {
	dir     string
	cmd     *exec.Cmd
	ended   chan struct{}
	client  *etcd.Client
	last    etcd.LogPosition
	members []etcd.Member // before it became the only one
}

// brokenError is data that etcd does not start from.
type brokenError struct{ why string }

func (e *brokenError) Error() string { return e.why }

// startTrial copies the data into dir and starts etcd from it, with all entries of its log committed. The error is a
// *brokenError if the data is at fault. Call it as the data's owner.
func startTrial(ctx context.Context, m machine.Machine, dir, name string, room int64) (*trial, error) {
	t := &trial{dir: dir, ended: make(chan struct{})}
	if err := copyData(ctx, m, t.member(), room); err != nil {
		return nil, err
	}
	var err error
	if t.last, err = etcd.CommitWAL(filepath.Join(t.member(), "wal")); err != nil {
		return nil, &brokenError{err.Error()}
	}
	if err := t.checkDatabase(); err != nil {
		return nil, err
	}
	t.members, _ = etcd.ReadMembers(t.database()) // etcd rebuilds a missing database from its log
	log, err := os.OpenFile(filepath.Join(dir, "log"), os.O_CREATE|os.O_WRONLY|os.O_TRUNC, 0o600)
	if err != nil {
		return nil, err
	}
	defer log.Close() // the program has its own
	client, peer := "unix://"+trialClient, "unix://"+trialPeer
	// --snapshot-count=1 makes etcd take a raft snapshot at once, so later members get the database, not the old log.
	t.cmd = exec.CommandContext(ctx, findEtcdutl(m), "--name="+name, "--data-dir="+filepath.Join(dir, "data"),
		"--force-new-cluster", "--snapshot-count=1",
		"--listen-client-urls="+client, "--advertise-client-urls="+client, "--listen-peer-urls="+peer,
		"--initial-advertise-peer-urls="+peer, "--initial-cluster="+name+"="+peer,
		"--log-level=warn", "--unsafe-no-fsync", "--quota-backend-bytes=-1") // none: what is there must have room
	t.cmd.Args[0] = "etcd" // one program, which is what it is called
	t.cmd.Dir, t.cmd.Env = dir, []string{"HOME=" + dir}
	t.cmd.Stdout, t.cmd.Stderr = log, log
	t.cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL, Cloneflags: syscall.CLONE_NEWNET,
		Credential: &syscall.Credential{Uid: uint32(os.Geteuid()), Gid: uint32(os.Getegid())}}
	if err := asUser(0, 0, t.cmd.Start); err != nil { // a network is root's to make
		return nil, fmt.Errorf("start etcd from a copy of its data: %w", err)
	}
	go func() {
		defer exit.OnPanic()
		defer close(t.ended)
		_ = t.cmd.Wait() // ProcessState has the result
	}()
	if err := t.waitReady(ctx); err != nil {
		return nil, errors.Join(err, t.kill())
	}
	return t, nil
}

// checkDatabase finds the damage with which etcd would start: pages that it does not read at once, and a log that has
// lost entries which the database has. etcd would give their indexes to new writes, and skip those as applied. etcd
// itself tells whether it can rebuild a database that is missing or empty.
func (t *trial) checkDatabase() error {
	if info, err := os.Stat(t.database()); err != nil || info.Size() == 0 {
		return machine.Ignore(fs.ErrNotExist, err)
	}
	err := boltfile.Check(t.database())
	if damaged, ok := errors.AsType[*boltfile.DamagedError](err); ok {
		return &brokenError{"the database " + layout.EtcdMember + "/snap/db is damaged: " + damaged.Why}
	}
	if err != nil {
		return err
	}
	applied, err := etcd.AppliedIndex(t.database())
	if applied > t.last.Index {
		return &brokenError{fmt.Sprintf("the log is damaged: it ends with entry %d, and the database has entry %d", t.last.Index, applied)}
	}
	return err
}

func (t *trial) member() string { return filepath.Join(t.dir, "data", "member") }

func (t *trial) database() string { return filepath.Join(t.member(), "snap", "db") }

// waitReady waits until etcd serves.
func (t *trial) waitReady(ctx context.Context) (err error) {
	if t.client, err = etcd.ConnectSocket(filepath.Join(t.dir, trialClient)); err != nil {
		return err
	}
	for deadline := time.Now().Add(trialTimeout); ; {
		err := t.client.CheckHealthy(ctx)
		if err == nil {
			return nil
		}
		select {
		case <-t.ended:
			return t.exitError()
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-time.After(trialPoll):
		}
		if time.Now().After(deadline) {
			return fmt.Errorf("etcd did not start from a copy of its data within %s: %w", trialTimeout, err)
		}
	}
}

// exitError returns why etcd exited by itself.
func (t *trial) exitError() error {
	log, err := os.ReadFile(filepath.Join(t.dir, "log"))
	if err != nil {
		return err
	}
	said := failure(log)
	var on syscall.Statfs_t
	if err := syscall.Statfs(t.dir, &on); err != nil {
		return err
	}
	switch {
	case !t.cmd.ProcessState.Exited(): // somebody ended it, or the machine lacks memory
		return fmt.Errorf("etcd was ended (%s) while it started from a copy of its data", t.cmd.ProcessState)
	case on.Bavail == 0:
		return fmt.Errorf("the disk is full: etcd ended, and said: %s", said)
	}
	return &brokenError{fmt.Sprintf("etcd ends (%s) and says: %s", t.cmd.ProcessState, said)}
}

// failure is the line of etcd's log that says why it ends. Behind it there may be where in its code it was.
func failure(log []byte) string {
	lines := strings.Split(strings.TrimSpace(string(log)), "\n")
	at := slices.IndexFunc(lines, func(line string) bool {
		return strings.HasPrefix(line, "panic: ") || strings.Contains(line, `"level":"panic"`) ||
			strings.Contains(line, `"level":"fatal"`)
	})
	if at < 0 {
		at = len(lines) - 1
	}
	var entry struct{ Msg, Error string }
	if json.Unmarshal([]byte(lines[at]), &entry) != nil || entry.Msg == "" {
		return machine.Tail(lines[at], 500)
	}
	return machine.Tail(strings.TrimSuffix(entry.Msg+": "+entry.Error, ": "), 500)
}

// stop lets it finish what it writes.
func (t *trial) stop() error {
	if err := t.cmd.Process.Signal(syscall.SIGTERM); err != nil {
		return errors.Join(err, t.kill())
	}
	select {
	case <-t.ended:
		return t.client.Close()
	case <-time.After(trialTimeout):
		return errors.Join(errors.New("etcd did not end"), t.kill())
	}
}

// kill ends it where nothing in it is worth keeping.
func (t *trial) kill() error {
	_ = t.cmd.Process.Kill() // it may have ended
	<-t.ended
	if t.client == nil {
		return nil
	}
	return t.client.Close()
}

// copyData takes a consistent copy of the member's data. etcd may run, because it writes nothing without quorum. If the
// data changes anyway, it is copied again.
func copyData(ctx context.Context, m machine.Machine, to string, room int64) error {
	from := m.Path(layout.EtcdMember)
	before, size, err := listing(from)
	if err != nil {
		return err
	}
	disk, err := Disk(m)
	if err != nil {
		return err
	}
	if need := room*size + 64<<20; disk.Free < need {
		return fmt.Errorf("%s has %d MiB free, and %d MiB are needed beside the data: free some space there",
			layout.Etcd, disk.Free>>20, need>>20)
	}
	for range copyTries {
		if err := errors.Join(rmtree.RemoveAll(to), os.MkdirAll(filepath.Dir(to), 0o700)); err != nil {
			return err
		}
		_, copyErr := machine.Output(ctx, nil, "cp", "-a", "--reflink=auto", from, to)
		after, _, err := listing(from)
		if err != nil {
			return err
		}
		if after == before {
			return copyErr
		}
		before = after
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-time.After(time.Second):
		}
	}
	return fmt.Errorf("%s is being written to: etcd may have its quorum again", from)
}

// listing returns the names, sizes and modification times of the files below dir as one string, and their disk usage in
// bytes.
func listing(dir string) (all string, size int64, err error) {
	err = filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if !d.IsDir() && !d.Type().IsRegular() { // a copy of a link would lead to what the member itself uses
			return fmt.Errorf("%s is neither a file nor a folder: etcd's data is not copied with it", path)
		}
		info, err := d.Info()
		if err != nil {
			return err
		}
		all += fmt.Sprintln(path, info.Size(), info.ModTime().UnixNano())
		size += info.Sys().(*syscall.Stat_t).Blocks * 512
		return nil
	})
	return all, size, err
}
