package restore

import (
	"context"
	"sync"
	"time"

	"github.com/slipway/slipway/bootstrap/reach"
	"github.com/slipway/slipway/bootstrap/state/record"
	"github.com/slipway/slipway/components"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/client/agent"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/node/call"
	"github.com/slipway/slipway/internal/statedir"
)

// prepareData sends the snapshot to the members that lack the restore's data, and has them make that data. The snapshot
// crosses the operator's line once. The cluster still runs.
func (r *Restore) prepareData(ctx context.Context) error {
	var mu sync.Mutex
	var lacking []*reach.Machine
	err := r.via.RunParallelStage("send", r.members, func(m *reach.Machine, sink event.Sink) error {
		has, err := agent.Ask(ctx, m.Agent, call.EtcdOrigin, call.None{})
		if err != nil || has.ID == r.journal.ID {
			return err
		}
		mu.Lock()
		lacking = append(lacking, m)
		mu.Unlock()
		return m.Agent.SendBlob(ctx, r.source.packed, r.source.write, sink)
	})
	if err != nil {
		return err
	}
	return r.via.RunParallelStage("prepare", lacking, func(m *reach.Machine, sink event.Sink) error {
		return agent.Run(ctx, m.Agent, call.PrepareEtcd, r.dataRequest(m), sink)
	})
}

func (r *Restore) dataRequest(m *reach.Machine) node.EtcdRestoreRequest {
	s, membership := r.source, r.desired.Members[m.Node.Name]
	return node.EtcdRestoreRequest{
		ID: r.journal.ID, Packed: s.packed, SHA256: s.sum, Size: s.size, Member: m.Node.Name, PeerURL: components.PeerURL(m.Node),
		InitialCluster: membership.Initial, Token: membership.Token, Revision: r.journal.Bump,
		Mark: components.EtcdMarkFile(membership.Token, m.Node.Name),
	}
}

// discardTimeout limits [Restore.discardUnused], which also runs after Ctrl-C.
const discardTimeout = 10 * time.Second

// discardUnused frees the members' disks if the restore has failed before its journal. It returns failed.
func (r *Restore) discardUnused(ctx context.Context, failed error) error {
	if failed == nil || !r.journal.Begun.IsZero() {
		return failed
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), discardTimeout)
	defer cancel()
	_ = reach.ForEach(r.members, func(m *reach.Machine) error { // the next restore or a reset deletes what stays
		return agent.Do(ctx, m.Agent, call.DiscardPreparedEtcd, r.source.packed)
	})
	return failed
}

// replaceData puts the prepared data in place on every member, and notes that in the journal.
func (r *Restore) replaceData(ctx context.Context) error {
	err := r.via.RunParallelStage("data", r.members, func(m *reach.Machine, sink event.Sink) error {
		return agent.Run(ctx, m.Agent, call.RestoreEtcd, r.dataRequest(m), sink)
	})
	if err != nil {
		return err
	}
	r.journal.HasData = true
	return record.Decide(ctx, r.via, func(s *statedir.State) {
		s.Unfinished.Restore, s.Members = &r.journal, r.desired.Members
		s.AddNotices(r.stopNotices()...)
	})
}
