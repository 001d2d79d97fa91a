package etcddata

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/client/etcd"
	"github.com/slipway/slipway/internal/node/machine"
)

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
	dir    string
	cmd    *exec.Cmd
	ended  chan struct{}
	client *etcd.Client
	last   etcd.LogPosition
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
