// Package lock lets only one process change the machine at a time, and keeps other operators out while an operation has
// claimed it.
package lock

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/slipway/slipway/internal/base/durable"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/node/files"
	"github.com/slipway/slipway/internal/node/inventory"
	"github.com/slipway/slipway/internal/node/machine"
)

// lockPath is in a directory that only root can use. In /run/lock any user could hold the lock forever, or plant a
// symbolic link that root would write through.
const lockPath = "/run/slipway/lock"

// waitTimeout is how long a process waits for the lock. A holder whose operator was killed exits when it next writes an
// event.
const waitTimeout = time.Minute

// Acquire locks the machine for this process, and waits up to a minute for another process to unlock it. It fails if
// another operator's operation has claimed the machine. The caller must call release.
func Acquire(ctx context.Context, m machine.Machine) (release func(), err error) {
	return acquire(ctx, m, waitTimeout)
}

// AcquireDespiteOperation locks the machine like [Acquire], but waits only for timeout, and also if an operation has
// claimed the machine. It is for work that must go on while an operation stays unfinished.
func AcquireDespiteOperation(ctx context.Context, m machine.Machine, timeout time.Duration) (release func(), err error) {
	return lockFile(ctx, m, timeout)
}

// AcquireForShutdown is like [Acquire], but no operation holds it back: a power cut waits for none.
func AcquireForShutdown(ctx context.Context, m machine.Machine) (release func(), err error) {
	return lockFile(ctx, m, waitTimeout)
}

func acquire(ctx context.Context, m machine.Machine, timeout time.Duration) (release func(), err error) {
	if release, err = lockFile(ctx, m, timeout); err != nil {
		return nil, err
	}
	if err := checkOperation(m); err != nil {
		release()
		return nil, err
	}
	return release, nil
}

// lockFile locks the machine for this process, whatever operation has claimed it. While another process holds the lock,
// it emits an event and waits. After the timeout the error names that process.
func lockFile(ctx context.Context, m machine.Machine, timeout time.Duration) (release func(), err error) {
	path := m.Path(lockPath)
	deadline := time.Now().Add(timeout)
	for told := false; ; {
		f, err := tryLock(path)
		switch {
		case err == nil:
			return func() { unlock(f, path) }, nil
		case errors.Is(err, fs.ErrNotExist):
			continue // the last holder removed it while this process was taking it
		case !errors.Is(err, unix.EWOULDBLOCK):
			return nil, fmt.Errorf("lock %s: %w", path, err)
		}
		holder := "another slipway"
		if pid, _ := os.ReadFile(path); len(pid) > 0 {
			holder += " (pid " + strings.TrimSpace(string(pid)) + ")"
		}
		if time.Now().After(deadline) {
			return nil, fmt.Errorf("%s is changing this machine: let it end, or end it, and run this again", holder)
		}
		if !told {
			m.Emit(event.Event{Kind: event.Waiting, Subject: "lock", Message: holder + " is changing this machine"})
			told = true
		}
		select {
		case <-ctx.Done():
			return nil, context.Cause(ctx)
		case <-time.After(100 * time.Millisecond):
		}
	}
}

// tryLock locks path and writes the pid into it. EWOULDBLOCK means that another holds it, fs.ErrNotExist that the last
// holder has removed it meanwhile.
func tryLock(path string) (_ *os.File, err error) {
	if err := ensurePrivate(filepath.Dir(path)); err != nil {
		return nil, err
	}
	f, err := os.OpenFile(path, os.O_RDWR|os.O_CREATE|unix.O_NOFOLLOW, 0o600)
	if err != nil {
		return nil, err
	}
	defer func() {
		if err != nil {
			_ = f.Close() // nothing was written that could be lost
		}
	}()
	if err := unix.Flock(int(f.Fd()), unix.LOCK_EX|unix.LOCK_NB); err != nil {
		return nil, err
	}
	held, err := f.Stat()
	if err != nil {
		return nil, err
	}
	named, err := os.Lstat(path)
	if err != nil {
		return nil, err
	}
	if !os.SameFile(held, named) {
		return nil, fs.ErrNotExist
	}
	if err := f.Truncate(0); err != nil {
		return nil, err
	}
	_, err = fmt.Fprintln(f, os.Getpid())
	return f, err
}

// unlock removes the lock file while it is still held, and then its directory, so that nothing is left behind. The
// directory stays if another process has created its lock there.
func unlock(f *os.File, path string) {
	_ = os.Remove(path)
	_ = unix.Rmdir(filepath.Dir(path))
	_ = f.Close()
}

// ensurePrivate creates dir, or checks that it belongs to this user and is closed to others. It does not repair an
// existing one, whose content could be anyone's.
func ensurePrivate(dir string) error {
	if err := os.MkdirAll(filepath.Dir(dir), 0o755); err != nil {
		return err
	}
	if err := os.Mkdir(dir, 0o700); err != nil && !errors.Is(err, fs.ErrExist) {
		return err
	}
	var is unix.Stat_t
	if err := unix.Lstat(dir, &is); err != nil {
		return &fs.PathError{Op: "lstat", Path: dir, Err: err}
	}
	if is.Mode&unix.S_IFMT != unix.S_IFDIR || int(is.Uid) != os.Geteuid() || is.Mode&0o077 != 0 {
		return fmt.Errorf("%s must be a folder of root's with mode 0700, and is something else (type and mode %o, owner %d): find out who made it, delete it, and run this again", dir, is.Mode, is.Uid)
	}
	return nil
}

// Claim stores an operation on the machine until [Release], which locks other operators out. It stores nothing on a
// machine of another cluster. If another operator's operation is stored, it returns that one, unless c may replace it.
// It fails if c has claimed the machine before, and that claim is gone.
func Claim(ctx context.Context, m machine.Machine, c node.ClaimRequest) (out node.ClaimResult, err error) {
	release, err := lockFile(ctx, m, waitTimeout)
	if err != nil {
		return out, err
	}
	defer release()
	inv, err := inventory.Read(m)
	if err != nil || inv.Cluster != "" && inv.Cluster != c.Operation.Cluster {
		return out, err
	}
	was, err := ReadOperation(m)
	if err != nil {
		return out, err
	}
	isClean := was == nil && inv.Cluster == "" // the operation itself has cleaned the machine
	if isLost(c.Operation, was) && !isClean && !c.Force {
		return out, errTakenOver
	}
	if was != nil && was.Operator != c.Operation.Operator {
		succeeds := (c.Break || slices.Contains(c.Succeeds, was.Command)) && timedOut(m)
		if !succeeds && !c.Force {
			return node.ClaimResult{Other: was}, nil
		}
	}
	if was != nil && was.Operator == c.Operation.Operator && was.Command == c.Operation.Command {
		c.Operation.Begun = was.Begun // it goes on
	}
	return node.ClaimResult{Granted: true}, writeOperation(m, c.Operation)
}

// timedOut reports whether the operator of the stored operation has stopped touching its file.
func timedOut(m machine.Machine) bool {
	info, err := os.Stat(m.Path(node.OperationFile))
	return err == nil && node.OperationTimedOut(info.ModTime())
}

// Release deletes the stored operation if it belongs to the operator of o.
func Release(ctx context.Context, m machine.Machine, o node.Operation) error {
	release, err := lockFile(ctx, m, waitTimeout)
	if err != nil {
		return err
	}
	defer release()
	was, err := ReadOperation(m)
	if err != nil || was == nil || was.Operator != o.Operator {
		return err
	}
	return durable.Remove(m.Path(node.OperationFile))
}

// ReadOperation returns the operation that has claimed the machine, or nil if there is none. A damaged file counts as
// none: an operator who still works learns from the next request that the claim is gone.
func ReadOperation(m machine.Machine) (*node.Operation, error) {
	text, err := os.ReadFile(m.Path(node.OperationFile))
	if err != nil || !json.Valid(text) {
		return nil, machine.Ignore(fs.ErrNotExist, err)
	}
	return node.ParseOperation(text)
}

func writeOperation(m machine.Machine, o node.Operation) error {
	o.Claimed = true
	text, err := json.Marshal(o)
	if err != nil {
		return err
	}
	return files.ReplacePrivate(m.Path(node.OperationFile), text)
}

// errTakenOver is the answer to an operator whose claim is gone.
var errTakenOver = errors.New("another operator has taken the cluster over since: nothing more was changed here. " +
	"See how it stands with `slipway status`, and begin anew")

// isLost reports whether o has claimed the machine, and stored is no longer its claim. stored may be nil.
func isLost(o node.Operation, stored *node.Operation) bool {
	return o.Claimed && (stored == nil || stored.Operator != o.Operator)
}

// checkOperation returns an error if another operator has claimed the machine, or if this operator's claim is gone.
// Otherwise it updates the step of the stored operation.
func checkOperation(m machine.Machine) error {
	var o node.Operation
	if m.Operation != "" {
		if err := json.Unmarshal([]byte(m.Operation), &o); err != nil {
			return fmt.Errorf("read %s: %w", node.OperationVariable, err)
		}
	}
	was, err := ReadOperation(m)
	switch {
	case err != nil:
		return err
	case isLost(o, was):
		return errTakenOver
	case was == nil:
		return nil
	case was.Operator != o.Operator:
		return fmt.Errorf("%s: only that operator can change this machine until it is finished", was)
	case o.Step != was.Step:
		was.Step = o.Step
		return writeOperation(m, *was)
	}
	return nil
}

// WriteRecord replaces the machine's copy of the record of what was applied to the cluster. It locks the machine, and
// does nothing on one that is in no cluster.
func WriteRecord(ctx context.Context, m machine.Machine, record json.RawMessage) error {
	release, err := Acquire(ctx, m)
	if err != nil {
		return err
	}
	defer release()
	inv, err := inventory.Read(m)
	if err != nil || inv.Cluster == "" {
		return err
	}
	return files.ReplacePrivate(m.Path(node.RecordFile), record)
}
