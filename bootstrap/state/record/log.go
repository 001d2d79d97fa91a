package record

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/state/journal"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/client/kube"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/statedir"
)

// cursorFile is where a state directory keeps its cursor.
const cursorFile = "serial"

// cursor says how much of the record a state directory knows.
type cursor struct {
	Cluster string `json:"cluster"`           // original ID of the cluster that the other fields are about
	Applied *Entry `json:"applied,omitempty"` // the last entry that this directory applied
	Cached  string `json:"cached,omitempty"`  // which record the directory's files come from
}

// Log reads and extends the [Record] of a cluster during one command. It also tracks which entry this state directory
// last applied.
type Log struct {
	fleet  *fleet.Fleet
	last   *Record // nil if the cluster has none
	cursor cursor
	// informed says that the command knows all earlier entries, or has compared everything with them.
	informed bool
}

// Sync connects to the control planes, loads the keys, reads the record, and updates the state directory from it.
// It changes nothing in the cluster. A cluster without keys has an empty Log. The errors are those of
// [fleet.ReachControlPlanes].
func Sync(ctx context.Context, f *fleet.Fleet) (l *Log, err error) {
	err = f.RunStage("record", func(event.Sink) error {
		err := fleet.ReachControlPlanes(ctx, f)
		if err != nil && !errors.Is(err, statedir.ErrEmpty) && !errors.Is(err, fleet.ErrTakeOver) {
			return err
		}
		if l, err = Read(ctx, f); err != nil {
			return err
		}
		return l.UpdateCache()
	})
	return l, err
}

// Read reads the record from the control planes that are connected, and from the API if it answers.
func Read(ctx context.Context, f *fleet.Fleet) (*Log, error) { return read(ctx, f, nil) }

func read(ctx context.Context, f *fleet.Fleet, api *kube.Client) (*Log, error) {
	l := &Log{fleet: f}
	if f.Certs == nil {
		return l, nil
	}
	last, ignored, err := load(ctx, f, api)
	if err != nil {
		return nil, err
	}
	for _, text := range ignored {
		fleet.Warn(f.Sink, text)
	}
	l.last = last
	return l, l.readCursor()
}

func (l *Log) readCursor() error {
	dir, id := l.fleet.Dir, node.OriginalID(l.fleet.Certs.ClusterID())
	if dir == nil {
		return nil
	}
	if _, err := dir.Get(cursorFile, &l.cursor); err != nil {
		return err
	}
	if l.cursor.Cluster != id {
		l.cursor = cursor{Cluster: id}
	}
	return nil
}

// version identifies one write of a record.
func (r *Record) version() string {
	return fmt.Sprintf("%d.%d %s", r.Serial, r.Revision, r.Time.Format(time.RFC3339Nano))
}

// UpdateCache replaces what the state directory knows of the cluster, if somebody else has written the record since.
// A machine of a cluster made by hand follows the declaration instead.
func (l *Log) UpdateCache() error {
	if !l.HasState() || l.fleet.LocalNode != "" || l.cursor.Cached == l.last.version() {
		return nil
	}
	l.cursor.Cached = "" // first, or an interruption would make the cached files look like this directory's own apply
	if err := l.fleet.Dir.Put(cursorFile, l.cursor); err != nil {
		return err
	}
	if err := writeState(l.fleet, l.last.State); err != nil {
		return err
	}
	l.cursor.Cached = l.last.version()
	return l.fleet.Dir.Put(cursorFile, l.cursor)
}

// HasState reports whether the record knows the cluster's nodes and version.
func (l *Log) HasState() bool { return l.last != nil && l.last.State != nil }

// ControlPlanes returns the names and addresses of the control planes that were applied, and have not left.
func (l *Log) ControlPlanes() (nodes []config.Node) {
	if !l.HasState() {
		return nil
	}
	for _, n := range l.last.State.Nodes {
		if n.Role == config.ControlPlane && n.Left == "" {
			nodes = append(nodes, config.Node{Name: n.Name, Role: n.Role, Address: n.Address})
		}
	}
	return nodes
}

// Last returns the newest entry. Its serial is 0 if the cluster has no record.
func (l *Log) Last() Entry {
	if l.last == nil {
		return Entry{}
	}
	return l.last.Entry
}

// Unfinished reports whether the last apply is running, has failed, or was interrupted.
func (l *Log) Unfinished() bool { return l.last != nil && l.last.Unfinished }

// Upgrade returns the last change of version, which is zero if there was none.
func (l *Log) Upgrade() journal.VersionChange {
	if !l.HasState() {
		return journal.VersionChange{}
	}
	return l.last.State.Upgrade
}

// ErrChanged says that another command has changed the cluster since this one made its plan.
var ErrChanged = errors.New("another command has changed the cluster since the plan was made, so nothing was changed")

// GuardUnchanged reads the record again, and returns [ErrChanged] if another command has written it since.
// Call it after taking the cluster's lock.
func (l *Log) GuardUnchanged(ctx context.Context) error {
	now, _, err := load(ctx, l.fleet, nil)
	switch {
	case err != nil:
		return err
	case now != nil && now.newerThan(l.last):
		return fmt.Errorf("%w: %s. Run the command again", ErrChanged, now.Entry)
	case now == nil && l.last != nil:
		return fmt.Errorf("%w: its record is gone. Run the command again", ErrChanged)
	}
	return nil
}
