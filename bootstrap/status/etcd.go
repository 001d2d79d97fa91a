package status

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/slipway/slipway/bootstrap/etcd/admin"
	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/check"
	"github.com/slipway/slipway/internal/check/status"
	"github.com/slipway/slipway/internal/node"
)

// statusEtcd asks every member about itself.
func statusEtcd(ctx context.Context, f *fleet.Fleet, s *status.Status) {
	members := f.ControlPlanes()
	s.Etcd = make([]status.Member, len(members))
	var wg sync.WaitGroup
	var mu sync.Mutex
	for i, m := range members {
		wg.Go(func() {
			defer exit.OnPanic()
			found, err := statusMember(ctx, f, m)
			s.Etcd[i] = found
			if m.Facts.EtcdData == node.EtcdDataMissing {
				err = errors.New("its etcd data is missing: is the disk mounted that belongs at " + layout.Etcd + "?")
			}
			if err != nil {
				mu.Lock()
				defer mu.Unlock()
				p := fromMessage(check.TopicEtcdMember, err.Error(),
					"/var/log/pods/kube-system_etcd-* on the machine shows why; "+byApply(f, "starts it again"))
				p.Node = m.Node.Name
				s.Problems = append(s.Problems, p)
			}
		})
	}
	wg.Wait()
	if lost := new(admin.LostError); f.LocalNode == "" && errors.As(admin.Lost(ctx, f, admin.Dataless), &lost) {
		s.Problems = append(s.Problems, fromMessage(check.TopicQuorum, lost.Error(), lost.Remedy()))
	}
	s.Problems = append(s.Problems, quorumLostHere(f, s.Etcd)...)
	var newest uint64
	for _, m := range s.Etcd {
		newest = max(newest, m.Index)
	}
	for i := range s.Etcd {
		if s.Etcd[i].Index > 0 {
			s.Etcd[i].Lag = newest - s.Etcd[i].Index
		}
	}
}

func statusMember(ctx context.Context, f *fleet.Fleet, m *fleet.Machine) (status.Member, error) {
	out := status.Member{Node: m.Node.Name}
	if m.Host == nil && !m.IsRemote() {
		return out, nil // told of already
	}
	client, err := m.Etcd()
	if err != nil {
		return out, err
	}
	defer client.Close()
	s, err := client.Status(ctx)
	if err != nil {
		return out, err
	}
	out.ID, out.Leader, out.Learner, out.Version = fmt.Sprintf("%x", s.ID), s.ID == s.Leader, s.Learner, s.Version
	out.DBBytes, out.InUse, out.Index = s.DBSize, s.DBSizeInUse, s.RaftIndex
	err = client.CheckHealthy(ctx)
	out.Healthy = err == nil
	return out, err
}

// quorumLostHere returns a problem if this machine's etcd runs but has no quorum, with the members that it cannot see.
func quorumLostHere(f *fleet.Fleet, members []status.Member) []check.Problem {
	own := slices.ContainsFunc(members, func(m status.Member) bool { return m.Node == f.LocalNode && m.ID != "" && !m.Healthy })
	var away []string
	for _, m := range members {
		if m.Node != f.LocalNode && !m.Healthy {
			away = append(away, m.Node)
		}
	}
	if !own || 2*len(away) < len(members) {
		return nil
	}
	return []check.Problem{{
		Topic: check.TopicQuorum, What: "etcd has no quorum, as far as this machine sees",
		Evidence: []string{fleet.List(away) + " do not vote"},
		Remedy: "bring them back, or this machine to them: nothing else is needed. If they are gone for good, " +
			"slipway etcd recover --gone " + strings.Join(away, ",") + " makes a cluster of what this machine has",
	}}
}
