package status

import (
	"context"
	"errors"
	"fmt"
	"sync"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/check"
	"github.com/slipway/slipway/internal/check/status"
	"github.com/slipway/slipway/internal/node"
)

// statusEtcd asks every member about itself.
func statusEtcd(ctx context.Context, f *fleet.Fleet, mode mode, s *status.Status) {
	members := f.ControlPlanes()
	s.Etcd = make([]status.Member, len(members))
	var wg sync.WaitGroup
	var mu sync.Mutex
	for i, m := range members {
		wg.Go(func() {
			defer exit.OnPanic()
			found, err := statusMember(ctx, f, m)
			s.Etcd[i] = found
			remedy := "/var/log/pods/kube-system_etcd-* on the machine shows why; " + mode.repairRemedy("starts it again")
			if m.Facts.Layout.EtcdUnbound {
				err, remedy = errors.New(layout.EtcdUnbound), layout.BindEtcdRemedy
			} else if m.Facts.EtcdData == node.EtcdDataMissing {
				err = errors.New("its etcd data is missing: is the disk mounted that belongs at " + layout.Etcd + "?")
			}
			if err != nil {
				mu.Lock()
				defer mu.Unlock()
				p := fromMessage(check.TopicEtcdMember, err.Error(), remedy)
				p.Node = m.Node.Name
				s.Problems = append(s.Problems, p)
			}
		})
	}
	wg.Wait()
	s.Problems = append(s.Problems, mode.quorumProblems(ctx, s.Etcd)...)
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
	if connectionFailed(m) {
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
