package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/state/declaration"
	"github.com/slipway/slipway/components"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/client/etcd"
	"github.com/slipway/slipway/internal/statedir"
)

// openQuorum is like [open], but fails if etcd has no quorum. act names the action in that error.
func openQuorum(ctx context.Context, f *fleet.Fleet, act string) (*Members, error) {
	q, err := open(ctx, f)
	if err != nil {
		return nil, err
	}
	return q, q.requireQuorum(act)
}

// open connects to the control planes, finds etcd's members, and asks each for its state. It returns an error only if
// no member can be asked at all, or a control plane belongs to another cluster. A member that does not answer keeps its
// own error.
func open(ctx context.Context, f *fleet.Fleet) (*Members, error) {
	if f.LocalNode != "" && f.LoadCerts() == nil { // the next step reports missing keys
		declaration.TryRefresh(ctx, f)
	}
	if err := fleet.ReachControlPlanes(ctx, f); errors.Is(err, statedir.ErrEmpty) {
		return nil, exit.New(exit.Failed, f.Cluster.StateDir+
			": there is no state directory of this cluster, and no control plane that answers has its keys",
			fmt.Sprintf("check the addresses in %s, and that the machines answer; slipway apply makes a new cluster",
				f.Cluster.File))
	} else if err != nil {
		return nil, err
	}
	if f.LocalNode == "" && relay(f) == nil {
		return nil, fleet.ConnectErrors(f)
	}
	return observeMembers(ctx, f)
}

// observeMembers lists the members, and asks each for its state.
func observeMembers(ctx context.Context, f *fleet.Fleet) (*Members, error) {
	q, err := findMembers(ctx, f)
	if err != nil {
		return nil, err
	}
	var wg sync.WaitGroup
	for _, e := range q.All {
		wg.Go(func() {
			defer exit.OnPanic()
			e.observe(ctx)
		})
	}
	wg.Wait()
	return q, ctx.Err()
}

// observe asks the member for its state, and stores the answer in e.
func (e *Member) observe(ctx context.Context) {
	if e.Conn == nil {
		if e.err == nil {
			e.err = errors.New("it has not started yet")
		}
		return
	}
	seen, err := e.Conn.Status(ctx)
	if e.err = err; err != nil {
		return
	}
	e.seen = seen
	switch {
	case e.ID == 0:
		e.err = errors.New("it runs, and is no member")
	case seen.ID != e.ID:
		e.err = fmt.Errorf("it is member %x, and the membership knows %x at its address", seen.ID, e.ID)
	case e.Learner && seen.Leader == 0:
		e.err = errors.New("it follows no leader")
	case !e.Learner:
		e.err = e.Conn.CheckHealthy(ctx)
	}
}

// findMembers takes the list of members from the one with the latest data. It works without quorum.
func findMembers(ctx context.Context, f *fleet.Fleet) (*Members, error) {
	declared := make([]*Member, len(f.Machines))
	known := make([][]etcd.Member, len(f.Machines))
	var wg sync.WaitGroup
	for i, m := range f.Machines {
		client, err := connectMember(f, m, fleet.EtcdClientURL(m.Node.Address))
		if err != nil {
			return nil, err
		}
		declared[i] = &Member{Member: etcd.Member{Name: m.Node.Name, Peer: components.PeerURL(m.Node)}, Machine: m, Conn: client}
		wg.Go(func() {
			defer exit.OnPanic()
			e := declared[i]
			if e.seen, e.err = client.Status(ctx); e.err == nil {
				known[i], e.err = client.KnownMembers(ctx)
			}
		})
	}
	wg.Wait()
	q, list := &Members{}, []etcd.Member(nil)
	for i, e := range declared {
		if e.err == nil && (q.from == nil || e.seen.Applied > q.from.seen.Applied) {
			q.from, list = e, known[i]
		}
	}
	for _, entry := range list {
		i := slices.IndexFunc(declared, func(e *Member) bool { return e.Peer == entry.Peer })
		if i >= 0 {
			declared[i].Member = entry
			q.All = append(q.All, declared[i])
			continue
		}
		e := &Member{Member: entry}
		if entry.Client != "" {
			var err error
			if e.Conn, err = connectMember(f, nil, entry.Client); err != nil {
				return nil, err
			}
		}
		q.All = append(q.All, e)
	}
	for _, e := range declared {
		if e.ID == 0 {
			q.All = append(q.All, e)
		}
	}
	slices.SortFunc(q.All, func(a, b *Member) int {
		return cmp.Or(cmp.Compare(a.name(), b.name()), cmp.Compare(a.ID, b.ID))
	})
	return q, nil
}

// connectMember connects to the member at url: through its own machine, through another machine that was reached, or
// directly.
func connectMember(f *fleet.Fleet, m *fleet.Machine, url string) (*etcd.Client, error) {
	a := f.EtcdAccess(url, cmp.Or(f.LocalNode, f.Machines[0].Node.Name))
	if m == nil || m.Host == nil {
		m = relay(f)
	}
	if m != nil {
		a.Dial = dialQuickly(m.Host.Dial)
	}
	client, err := f.ConnectEtcd(a)
	if err == nil {
		f.OnClose(client.Close)
	}
	return client, err
}

// relay returns a machine through which the other members can be reached. It is nil on a machine of the cluster, which
// reaches them directly.
func relay(f *fleet.Fleet) *fleet.Machine {
	i := slices.IndexFunc(f.Machines, func(m *fleet.Machine) bool { return m.Host != nil })
	if f.LocalNode != "" || i < 0 {
		return nil
	}
	return f.Machines[i]
}

// dialQuickly limits dial to five seconds: a machine that is off must not delay the others.
func dialQuickly(
	dial func(ctx context.Context, network, address string) (net.Conn, error),
) func(ctx context.Context, network, address string) (net.Conn, error) {
	return func(ctx context.Context, network, address string) (net.Conn, error) {
		ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
		defer cancel()
		return dial(ctx, network, address)
	}
}
