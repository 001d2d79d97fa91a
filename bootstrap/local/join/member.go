package join

import (
	"context"
	"errors"
	"fmt"

	"github.com/slipway/slipway/bootstrap/etcd/admin"
	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/state/lock"
	"github.com/slipway/slipway/bootstrap/step/membership"
	"github.com/slipway/slipway/components"
	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/client/etcd"
	"github.com/slipway/slipway/internal/config"
)

// quorumClient connects to an etcd member that has quorum, preferably on another control plane, and lists all members. A learner does not answer.
func quorumClient(ctx context.Context, f *fleet.Fleet, self config.Node) (*etcd.Client, []etcd.Member, error) {
	var reasons []error
	for _, n := range append(lock.Peers(f, self.Name), self) {
		client, err := f.EtcdAt(self.Name, fleet.ClientURL(n.Address))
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

// snapshotPeers saves a snapshot of etcd on this machine before its own member is added. If no other member votes, there is nothing to save, and
// addMember reports the fault.
func snapshotPeers(ctx context.Context, f *fleet.Fleet, m *fleet.Machine) error {
	if fleet.Exists(layout.EtcdWAL) { // it is one of them already
		return nil
	}
	q := &admin.Members{}
	for _, n := range lock.Peers(f, m.Node.Name) {
		client, err := f.EtcdAt(m.Node.Name, fleet.ClientURL(n.Address))
		if err != nil {
			return err
		}
		e := &admin.Member{M: f.NewMachine(n), Conn: client}
		_ = e.CheckVote(ctx) // whoever does not gives no snapshot
		f.OnClose(client.Close)
		q.All = append(q.All, e)
	}
	if len(q.HealthyVoters()) == 0 {
		return ctx.Err()
	}
	_, err := admin.SnapshotFirstFrom(ctx, f, q, admin.BeforeMembers, "")
	return err
}

// addMember adds this machine's etcd member as a learner, or finds it if it is there, and saves the membership that it starts with.
func addMember(ctx context.Context, f *fleet.Fleet, m *fleet.Machine) (id uint64, err error) {
	client, members, err := quorumClient(ctx, f, m.Node)
	if err != nil {
		return 0, err
	}
	defer client.Close()
	member, known := admin.FindMember(members, m.Node)
	data, err := fleet.HasEtcdData(ctx, m)
	if err != nil {
		return 0, err
	}
	if known && member.Client != "" && !data { // it would vote without knowing what it has acknowledged
		return 0, fleet.Unfit(m.Node.Name, "its etcd member has run before, and the data is missing", admin.MountHint+
			"If it is lost for good, run slipway etcd remove "+m.Node.Name+" on another control plane. "+
			"Then run slipway reset --force here, and join again")
	}
	if !known && data {
		return 0, fleet.Unfit(m.Node.Name, layout.EtcdMember+" is of a member that was removed from etcd, and cannot be used again", "slipway reset, then join again")
	}
	self, members, err := client.AddLearner(ctx, components.PeerURL(m.Node))
	if err != nil {
		return 0, err
	}
	if f.Entries = nil; data { // it has run: how it entered must not change any more
		if err := membership.LoadEntries(ctx, f); err != nil {
			return 0, err
		}
	}
	if _, recalled := f.Entries[m.Node.Name]; !recalled {
		f.Entries = map[string]components.EtcdEntry{m.Node.Name: membership.NewEntry(f, m.Node, members)}
	}
	return self.ID, membership.SaveEntries(f)
}
