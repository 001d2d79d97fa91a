package record

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/slipway/slipway/bootstrap/reach"
	"github.com/slipway/slipway/bootstrap/state/lock"
	"github.com/slipway/slipway/components"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/bundle/release"
	"github.com/slipway/slipway/internal/checkout"
	"github.com/slipway/slipway/internal/client/kube"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/statedir"
)

// Log reads and extends the [Record] of a cluster during one command. It also tracks which entry this state directory
// last applied.
type Log struct {
	via    *reach.Reach
	last   *Record // nil if the cluster has none
	cursor statedir.Cursor
	// informed says that the command knows all earlier entries, or has compared everything with them.
	informed bool

	// [Log.UseCheckout] sets these.
	source    *Source
	contained int64  // serial of the last apply whose inputs the checkout has seen; 0 for none
	lacked    *Entry // the last apply, if the checkout lacks its commit
	doubt     string // why the checkout does not show whether it has seen the last apply
}

// Sync connects to the control planes, loads the keys, reads the record, and updates the state directory from it.
// It changes nothing in the cluster. A cluster without keys has an empty Log. The errors are those of
// [reach.ControlPlanes].
func Sync(ctx context.Context, via *reach.Reach) (l *Log, err error) {
	err = via.RunStage("record", func(event.Sink) error {
		err := reach.ControlPlanes(ctx, via)
		if err != nil && !errors.Is(err, statedir.ErrEmpty) && !errors.Is(err, reach.ErrTakeOver) {
			return err
		}
		if l, err = Read(ctx, via); err != nil {
			return err
		}
		return l.UpdateCache()
	})
	return l, err
}

// Read reads the record from the control planes that are connected, and from the API if it answers.
func Read(ctx context.Context, via *reach.Reach) (*Log, error) { return read(ctx, via, via.API()) }

func read(ctx context.Context, via *reach.Reach, api *kube.Client) (*Log, error) {
	l := &Log{via: via}
	if via.Certs == nil {
		return l, nil
	}
	last, ignored, err := load(ctx, via, api)
	if err != nil {
		return nil, err
	}
	for _, text := range ignored {
		event.Warn(via.Sink, text)
	}
	own, id := via.Dir.State(), node.OriginalID(via.Certs.ClusterID())
	if l.last = last; last != nil {
		last.State.Merge(own)
	}
	if l.cursor = own.Local.Cursor; l.cursor.Cluster != id {
		l.cursor = statedir.Cursor{Cluster: id}
	}
	return l, nil
}

// version identifies one write of a record, and what other copies have added to its state.
func (r *Record) version() string {
	version := fmt.Sprintf("%d.%d %s %d %t", r.Serial, r.Revision, r.Time.Format(time.RFC3339Nano),
		r.State.Epoch, r.State.Unfinished.ReplacesData())
	if r.State.Unfinished.Aftermath != nil {
		version += " aftermath"
	}
	return version
}

// HasState reports whether an entry of the record has left the cluster's nodes and version.
func (l *Log) HasState() bool { return l.Last().Serial > 0 && l.last.State.Nodes != nil }

// Last returns the newest entry. Its serial is 0 if the cluster has no record.
func (l *Log) Last() Entry {
	if l.last == nil {
		return Entry{}
	}
	return l.last.Entry
}

// Unfinished reports whether the last apply is running, has failed, or was interrupted.
func (l *Log) Unfinished() bool { return l.last != nil && l.last.State.Unfinished.Apply }

// ErrChanged says that another command has changed the cluster since this one made its plan.
var ErrChanged = errors.New("another command has changed the cluster since the plan was made, so nothing was changed")

// GuardUnchanged reads the record again, and returns [ErrChanged] if another command has written it since.
// Call it after taking the cluster's lock.
func (l *Log) GuardUnchanged(ctx context.Context) error {
	now, _, err := load(ctx, l.via, l.via.API())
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

// Begin adds an unfinished entry for a command that applies in. It also records what the state directory knows of
// nodes and version. The caller must hold the cluster's lock.
func (l *Log) Begin(ctx context.Context, command string, in Inputs) error {
	l.advance(command)
	if err := l.setInputs(in); err != nil {
		return err
	}
	return l.write(ctx, true)
}

// End stores the entry of [Log.Begin] again, with what the state directory knows now. The entry stays unfinished unless
// done is set.
func (l *Log) End(ctx context.Context, done bool) error {
	l.last.Revision++
	return l.write(ctx, !done)
}

// Add appends and stores a finished entry for a command that has applied in. It does the work of [Log.Begin] and
// [Log.End] in one write.
func (l *Log) Add(ctx context.Context, command string, in Inputs) error {
	l.advance(command)
	if err := l.setInputs(in); err != nil {
		return err
	}
	return l.write(ctx, false)
}

// Acknowledge notes in the state directory that its cluster file agrees with the last entry, as if this directory had
// applied it.
func (l *Log) Acknowledge() error {
	last := l.Last()
	l.cursor.Cluster = node.OriginalID(l.via.Certs.ClusterID())
	l.cursor.Applied, l.cursor.Serial, l.cursor.Time, l.cursor.Wrote = true, last.Serial, last.Time, nil
	return l.saveCursor()
}

func (l *Log) saveCursor() error {
	return l.via.Dir.Update(func(s *statedir.State) { s.Local.Cursor = l.cursor })
}

// advance moves the last entry to the history, and starts the next one.
func (l *Log) advance(command string) {
	via, operator := l.via, lock.Operator(l.via)
	l.informed = len(l.OthersEntries()) == 0
	serial := max(l.Last().Serial, l.cursor.Serial) // the cursor is ahead if the machines were lost, or reset to snapshots
	if l.last == nil {
		l.last = new(Record)
	} else {
		all := l.last.entries()
		l.last.History = all[max(0, len(all)-historyLength):]
	}
	r := l.last
	r.Format, r.Cluster, r.Revision = recordFormat, via.Certs.ClusterID(), 0
	r.Entry = Entry{
		Serial: serial + 1, Time: time.Now().UTC(), Command: command, Operator: operator,
		Slipway: release.CurrentBuild().Version, Kubernetes: cmp.Or(r.Kubernetes, via.Cluster.Kubernetes),
		Source: l.source, Job: checkout.Job(),
	}
	l.cursor.Wrote = append(l.cursor.Wrote[max(0, len(l.cursor.Wrote)-historyLength):], r.Time)
}

func (l *Log) setInputs(in Inputs) error {
	bundles, err := l.via.SelectBundles()
	if err != nil {
		return err
	}
	r, bundle := l.last, l.via.Bundle.Manifest()
	r.File, r.Kubernetes, r.Versions = in.digest, l.via.Cluster.Kubernetes, bundle.Versions
	r.Bundles = map[string]string{}
	for _, b := range bundles {
		r.Bundles[b.Manifest().Arch] = b.Manifest().Digest
	}
	r.OverSSH = nil
	if l.via.LocalNode == "" {
		r.OverSSH = new(r.Entry)
	}
	l.informed = l.informed || in.objects
	isNew := len(r.History) == 0 && l.via.View().IsNew()
	for _, key := range in.changed(r) {
		r.set(key, in.values[key], isNew)
	}
	r.dropOldSettings()
	return nil
}

func (l *Log) write(ctx context.Context, unfinished bool) error {
	err := l.via.Dir.Update(func(s *statedir.State) {
		s.Unfinished.Apply = unfinished
		s.AddNotices(l.last.State.Notices...)
		if l.via.ReplacesOriginal {
			s.ReleaseNotices(l.via.Certs)
		}
	})
	if err != nil {
		return err
	}
	l.last.State = l.via.Dir.State().Shared()
	if err := store(ctx, l.via, l.via.API(), l.last, !unfinished); err != nil {
		return err
	}
	l.cursor.Copied = l.last.version()
	if !l.informed { // the next apply must still compare the manifests with the others' work
		return l.saveCursor()
	}
	return l.Acknowledge()
}

// Amendment is what a command without a cluster file has changed. The zero value only raises the serial number.
type Amendment struct {
	Joined     *config.Node                    // a control plane that has joined
	Removed    string                          // the name of a node that has left
	Kubernetes string                          // the version after an upgrade
	Members    map[string]components.EtcdEntry // after a recovery, the entries of etcd's members; otherwise nil
}

// Amend adds an entry for a command that applies no cluster file, such as join or etcd recover. The caller must hold
// the cluster's lock. api may be nil: then the API server of any connected control plane is used.
func Amend(ctx context.Context, via *reach.Reach, api *kube.Client, command string, a Amendment) error {
	api = cmp.Or(api, via.API())
	l, err := read(ctx, via, api)
	if err != nil {
		return err
	}
	l.advance(command)
	if err := a.applyTo(l.last, via); err != nil {
		return err
	}
	if err := store(ctx, via, api, l.last, false); err != nil || via.Dir == nil || via.ReadOnly {
		return err
	}
	if !l.informed || !l.cursor.Applied {
		return l.saveCursor()
	}
	return l.Acknowledge()
}

func (a Amendment) applyTo(r *Record, via *reach.Reach) error {
	in, err := newSettings(via)
	if err != nil {
		return err
	}
	s := &r.State
	if a.Joined != nil {
		if s.Nodes != nil { // otherwise the next plan asks the machines
			others := slices.DeleteFunc(s.AppliedNodes(), func(n config.Node) bool { return n.Name == a.Joined.Name })
			removed := slices.DeleteFunc(s.RemovedNodes(), func(n statedir.RemovedNode) bool { return n.Name == a.Joined.Name })
			s.SetNodes(append(others, *a.Joined), removed...)
		}
		r.set(config.NodeSetting(a.Joined.Name), in.values[config.NodeSetting(a.Joined.Name)], false)
	}
	if a.Removed != "" {
		s.Nodes = slices.DeleteFunc(s.Nodes, func(n statedir.Node) bool { return n.Name == a.Removed })
		delete(s.Members, a.Removed)
		delete(r.Settings, config.NodeSetting(a.Removed)) // a file that still declares it may bring it back
	}
	if a.Kubernetes != "" {
		r.Kubernetes, s.Applied.Kubernetes = a.Kubernetes, a.Kubernetes
		r.set(config.VersionSetting, in.values[config.VersionSetting], false)
	}
	if a.Members != nil {
		s.Members, s.GivenUp = a.Members, via.Dir.State().GivenUp
	}
	r.State = s.Shared()
	return nil
}
