package backups

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"time"

	"github.com/slipway/slipway/bootstrap/reach"
	"github.com/slipway/slipway/bootstrap/step"
	"github.com/slipway/slipway/internal/backup/schedule"
	"github.com/slipway/slipway/internal/backup/store"
	"github.com/slipway/slipway/internal/base/durable"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/base/scratch"
	"github.com/slipway/slipway/internal/client/host"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/plan"
	"github.com/slipway/slipway/internal/statedir"
	"github.com/slipway/slipway/pki"
)

// trialTime is how long a copy runs before its speed is judged.
const trialTime = 15 * time.Second

// CopyStep returns the step that copies the newest backup to the state directory. If the cluster has none since it last
// retired a key, the step makes one. It needs no lock, and never fails. There is no step if backups are off, or if the
// state directory does not get the key.
func CopyStep(via *reach.Reach) []plan.Step {
	run := func(ctx context.Context, sink event.Sink) error {
		warnUncopied(sink, copyNewest(ctx, via, sink))
		return nil
	}
	return step.If(via.Cluster.Backup != nil && !via.Dir.KeysInMemory,
		step.Unlocked(step.Stage(via, "backup-copy", "the newest backup is copied to the state directory", run)))
}

// warnUncopied warns of err, unless it is nil.
func warnUncopied(sink event.Sink, err error) {
	if err != nil {
		event.Warn(sink, "the newest backup was not copied to the state directory: "+err.Error()+". `slipway backup create` makes one there")
	}
}

func copyNewest(ctx context.Context, via *reach.Reach, sink event.Sink) error {
	found := newestOfEach(ctx, via)
	if len(found) == 0 || retiredSince(via.Certs, found[0].Began) {
		switch backup, err := create(ctx, via, sink); {
		case err == nil:
			found = slices.Insert(found, 0, backup)
		case len(found) == 0:
			return fmt.Errorf("there is none yet, and %w", err)
		default:
			event.Warn(sink, "there is no backup since the rotation of keys: "+err.Error()+". `slipway backup create` makes one")
		}
	}
	return copyFirst(ctx, via, found, keptCopies, sink)
}

// retiredSince reports whether the cluster has retired a key after that time.
func retiredSince(certs *pki.Set, at time.Time) bool {
	return certs != nil && slices.ContainsFunc(certs.Retired(), func(key pki.RetiredKey) bool { return key.At.After(at) })
}

// copyFirst copies the first of found that can be copied. The newest kept copies stay.
func copyFirst(ctx context.Context, via *reach.Reach, found []made, kept int, sink event.Sink) error {
	ctx, cancel := via.WithTimeout(ctx)
	defer cancel()
	var failures []error
	for _, backup := range found { // an older one is better than none
		err := copyOne(ctx, via, backup, kept, sink)
		if err == nil {
			break
		}
		if failures = append(failures, exit.OnNode(backup.on.Node.Name, err)); ctx.Err() != nil || errors.Is(err, errTooSlow) {
			break
		}
	}
	return errors.Join(failures...)
}

// newestOfEach returns the last backup of each control plane that answers, newest first. It reads their histories,
// because a list of a directory reads every archive in it.
func newestOfEach(ctx context.Context, via *reach.Reach) (found []made) {
	ctx, cancel := via.WithTimeout(ctx)
	defer cancel()
	for _, m := range reached(via) {
		files, err := reach.ReadFiles(ctx, m, []string{schedule.HistoryPath})
		if err != nil {
			continue
		}
		if h, err := schedule.DecodeHistory(files[schedule.HistoryPath]); err == nil && h.Newest() != nil && !h.Newest().InFuture(time.Now()) {
			found = append(found, made{h.Newest(), m})
		}
	}
	slices.SortFunc(found, func(a, b made) int { return b.Began.Compare(a.Began) })
	return found
}

// copyOne copies the backup, unless the state directory has it.
func copyOne(ctx context.Context, via *reach.Reach, backup made, kept int, sink event.Sink) (err error) {
	name := backup.Archive
	if !isArchiveName(name) || len(backup.Places) == 0 || !path.IsAbs(backup.Places[0]) || backup.Bytes <= 0 {
		return fmt.Errorf("%.100q is no backup on that machine", name)
	}
	folder := filepath.Join(via.Dir.Path(), statedir.Backups)
	if _, err := os.Lstat(filepath.Join(folder, name)); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if err := scratch.CheckFreeSpace(folder, "the backup", backup.Bytes, scratch.FreeBytes); err != nil {
		return err
	}
	if err := durable.MkdirAll(folder, 0o700); err != nil {
		return err
	}
	draft, err := scratch.New(folder, ".slipway-copy-")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, draft.Remove()) }()
	if err := download(ctx, backup, draft.Path(name), sink); err != nil {
		return err
	}
	if err := verify(ctx, via.Certs, store.Dir(draft.Path(""))); err != nil {
		return fmt.Errorf("%s: %w", name, err)
	}
	if err := keep(via.Dir.Path(), draft.Path(name), kept); err != nil {
		return err
	}
	sink.Emit(event.Event{Kind: event.Changed, Node: backup.on.Node.Name, Subject: "backup", Message: "copied to " + filepath.Join(folder, name)})
	return nil
}

func isArchiveName(name string) bool {
	_, dated := schedule.ParseArchiveTime(name)
	return dated && name == filepath.Base(name)
}

// download writes the backup to the file at to. ctx must have a deadline.
func download(ctx context.Context, backup made, to string, sink event.Sink) (err error) {
	file, err := durable.Create(to, 0o600)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, file.Discard()) }()
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	deadline, _ := ctx.Deadline()
	w := &transfer{to: file, size: backup.Bytes, began: time.Now(), deadline: deadline, abort: cancel, sink: sink}
	err = backup.on.Host.Run(ctx, host.Command{Args: []string{"cat", "--", backup.Places[0]}, Stdout: w, Root: true})
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	if err != nil {
		return err
	}
	return file.Commit()
}

var errTooSlow = errors.New("the connection is too slow")

// transfer is a writer that reports its progress. It aborts if it gets more than size bytes, or would miss the deadline.
type transfer struct {
	to                        io.Writer
	size, done                int64
	began, reported, deadline time.Time
	abort                     func(cause error)
	sink                      event.Sink
}

func (t *transfer) Write(p []byte) (n int, err error) {
	t.done += int64(len(p))
	took := time.Since(t.began)
	needs := took.Seconds() * float64(t.size) / float64(max(t.done, 1))
	switch {
	case t.done > t.size:
		err = fmt.Errorf("the machine sends more than the %d bytes that it has announced", t.size)
	case took > trialTime && needs > t.deadline.Sub(t.began).Seconds():
		err = fmt.Errorf("%w: %d MB would take %.0f minutes, which is more than --timeout", errTooSlow, t.size>>20, needs/60)
	default:
		n, err = t.to.Write(p)
	}
	if err != nil {
		t.abort(err)
	} else if time.Since(t.reported) > time.Second {
		t.reported = time.Now()
		t.sink.Emit(event.Event{Kind: event.Progress, Subject: "backup", Done: t.done, Total: t.size})
	}
	return n, err
}

// verify returns an error unless dir holds one archive, which is whole, and which the cluster has signed at the time
// that its name says.
func verify(ctx context.Context, certs *pki.Set, dir store.Store) error {
	found, err := schedule.ListArchives(ctx, dir, true)
	if err != nil {
		return err
	}
	if len(found) != 1 {
		return errors.New("that is no name of a backup")
	}
	a, owner := found[0], schedule.Owner{Cluster: node.OriginalID(certs.ClusterID()), CAs: certs.CAStatuses()}
	named, _ := schedule.ParseArchiveTime(a.Name)
	switch {
	case a.Error != "":
		return fmt.Errorf("it is damaged: %s", a.Error)
	case !owner.SameCluster(a.Manifest):
		return errors.New("this cluster has not signed it")
	case a.Manifest.Taken.Sub(named).Abs() > schedule.RunTimeout:
		return errors.New("it was taken at another time than its name says")
	}
	return nil
}
