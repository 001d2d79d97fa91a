package join

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/slipway/slipway/bootstrap/etcd/quorum"
	"github.com/slipway/slipway/bootstrap/etcd/snapshots"
	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/state/desired"
	"github.com/slipway/slipway/bootstrap/state/lock"
	"github.com/slipway/slipway/bootstrap/step/membership"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/base/wait"
	"github.com/slipway/slipway/internal/client/etcd"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/node"
)

// quorumClient connects to an etcd member that has quorum, preferably on another control plane, and lists all members.
// The caller must close the client.
func quorumClient(ctx context.Context, f *fleet.Fleet, self config.Node) (*etcd.Client, []etcd.Member, error) {
	var reasons []error
	for _, n := range append(lock.OtherControlPlanes(f, self.Name), self) {
		client, err := f.EtcdAt(self.Name, fleet.EtcdClientURL(n.Address))
		if err != nil {
			return nil, nil, err
		}
		members, err := client.Members(ctx)
		if err == nil {
			return client, members, nil
		}
		reasons = append(reasons, err, client.Close())
	}
	return nil, nil, fmt.Errorf("no etcd member answers: %w", errors.Join(reasons...))
}

// admissionTimeout is how long the firewalls of the other control planes may take to admit a declared one.
const admissionTimeout = 30 * time.Second

// snapshotPeers saves a snapshot of etcd on this machine before its own member is added. If no other member votes,
// there is nothing to save, and guardMember reports the fault.
func snapshotPeers(ctx context.Context, f *fleet.Fleet, m *fleet.Machine) error {
	if m.Facts.EtcdData == node.EtcdDataPresent { // this machine is a member already
		return nil
	}
	q := &quorum.Members{}
	for _, n := range lock.OtherControlPlanes(f, m.Node.Name) {
		client, err := f.EtcdAt(m.Node.Name, fleet.EtcdClientURL(n.Address))
		if err != nil {
			return err
		}
		e := &quorum.Member{Machine: f.NewMachine(n), Conn: client}
		f.OnClose(client.Close)
		q.All = append(q.All, e)
	}
	admitted, cancel := context.WithTimeout(ctx, admissionTimeout)
	defer cancel()
	if wait.Wait(admitted, f.Sink, wait.Condition{Name: "the others' etcd answers", Node: m.Node.Name,
		Test: func(ctx context.Context) error {
			var reasons []error
			for _, e := range q.All {
				reasons = append(reasons, e.CheckVote(ctx))
			}
			if len(q.HealthyVoters()) > 0 {
				return nil
			}
			return errors.Join(reasons...)
		}}) != nil {
		return ctx.Err() // no member can be added either, and that step says why
	}
	_, err := snapshots.TakeBeforeFrom(ctx, f, q, snapshots.BeforeMembers, "")
	return err
}

// startMember adds this machine's etcd member as a learner, starts the machine, and promotes the member when it has
// caught up.
func startMember(ctx context.Context, f *fleet.Fleet, m *fleet.Machine) error {
	connect := func(ctx context.Context) (*etcd.Client, []etcd.Member, error) { return quorumClient(ctx, f, m.Node) }
	var id uint64
	err := f.RunStage("etcd", func(sink event.Sink) error {
		entries, err := guardMember(ctx, f, m)
		if err != nil {
			return err
		}
		in, err := desired.Read(ctx, f, entries)
		if err == nil {
			id, err = membership.AddLearner(ctx, f, in, m, connect, sink)
		}
		return err
	})
	if err != nil {
		return err
	}
	return f.RunParallelStage("machines", f.Machines, func(m *fleet.Machine, sink event.Sink) error {
		_, err := membership.StartAndPromote(ctx, f, m, id, connect, sink)
		return err
	})
}

// guardMember refuses a machine whose etcd data and membership disagree. It returns the saved entries if the machine
// has etcd data, and none otherwise.
func guardMember(ctx context.Context, f *fleet.Fleet, m *fleet.Machine) (membership.Entries, error) {
	client, members, err := quorumClient(ctx, f, m.Node)
	if err != nil {
		return nil, err
	}
	defer client.Close()
	member, known := quorum.FindMember(members, m.Node)
	switch data, err := fleet.HasEtcdData(ctx, m); {
	case err != nil:
		return nil, err
	case known && member.Client != "" && !data: // it would vote without knowing what it has acknowledged
		return nil, fleet.UnfitError(m.Node.Name, "its etcd member has run before, and the data is missing", quorum.MountHint+
			"If it is lost for good, run slipway etcd remove "+m.Node.Name+" on another control plane. "+
			"Then run slipway reset --force here, and join again")
	case !known && data:
		return nil, fleet.UnfitError(m.Node.Name,
			layout.EtcdMember+" is of a member that was removed from etcd, and cannot be used again",
			"slipway reset, then join again")
	case data:
		return membership.LoadEntries(ctx, f)
	}
	return membership.Entries{}, nil
}
