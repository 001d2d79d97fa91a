package quorum

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/slipway/slipway/bootstrap/reach"
	"github.com/slipway/slipway/bootstrap/state/declaration"
	"github.com/slipway/slipway/components"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/client/etcd"
	"github.com/slipway/slipway/internal/statedir"
)

// OpenQuorum is like [Open], but fails if etcd has no quorum. act names the action in that error.
func OpenQuorum(ctx context.Context, via *reach.Reach, act string) (*Members, error) {
	q, err := Open(ctx, via)
	if err != nil {
		return nil, err
	}
	return q, q.RequireQuorum(act)
}

// Open connects to the control planes, finds etcd's members, and asks each for its state. It returns an error only if
// no member can be asked at all, or a control plane belongs to another cluster. A member that does not answer keeps its
// own error.
func Open(ctx context.Context, via *reach.Reach) (*Members, error) {
	declaration.TryRefresh(ctx, via)
	if err := reach.ControlPlanes(ctx, via); errors.Is(err, statedir.ErrEmpty) {
		return nil, exit.New(exit.Failed, via.Cluster.StateDir+
			": there is no state directory of this cluster, and no control plane that answers has its keys",
			fmt.Sprintf("check the addresses in %s, and that the machines answer; `slipway apply` makes a new cluster",
				via.Cluster.File))
	} else if err != nil {
		return nil, err
	}
	if relay(via) == nil {
		return nil, reach.ConnectErrors(via)
	}
	return Observe(ctx, via)
}

// Observe takes the list of members from etcd itself, and asks each for its state. It needs the keys, and reaches the
// members through the control planes that are connected.
func Observe(ctx context.Context, via *reach.Reach) (*Members, error) {
	q, err := findMembers(ctx, via)
	if err != nil {
		return nil, err
	}
	var wg sync.WaitGroup
	for _, e := range q.All {
		wg.Go(func() {
			defer exit.OnPanic()
			e.Observe(ctx)
		})
	}
	wg.Wait()
	return q, ctx.Err()
}

// Observe asks the member for its state, and stores the answer in e.
func (e *Member) Observe(ctx context.Context) {
	if e.Conn == nil {
		if e.Err == nil {
			e.Err = errors.New("it has not started yet")
		}
		return
	}
	seen, err := e.Conn.Status(ctx)
	if e.Err = err; err != nil {
		return
	}
	e.Seen = seen
	switch {
	case e.ID == 0:
		e.Err = errors.New("it runs, and is no member")
	case seen.ID != e.ID:
		e.Err = fmt.Errorf("it is member %x, and the membership knows %x at its address", seen.ID, e.ID)
	case e.Learner && seen.Leader == 0:
		e.Err = errors.New("it follows no leader")
	case !e.Learner:
		e.Err = e.Conn.CheckHealthy(ctx)
	}
}

// findMembers takes the list of members from the one with the latest data. It works without quorum.
func findMembers(ctx context.Context, via *reach.Reach) (*Members, error) {
	planes := controlPlanes(via)
	declared := make([]*Member, len(planes))
	known := make([][]etcd.Member, len(planes))
	var wg sync.WaitGroup
	for i, m := range planes {
		client, err := connectMember(via, m, reach.EtcdClientURL(m.Node.Address))
		if err != nil {
			return nil, err
		}
		declared[i] = &Member{Member: etcd.Member{Name: m.Node.Name, Peer: components.PeerURL(m.Node)}, Machine: m, Conn: client}
		wg.Go(func() {
			defer exit.OnPanic()
			e := declared[i]
			if e.Seen, e.Err = client.Status(ctx); e.Err == nil {
				known[i], e.Err = client.KnownMembers(ctx)
			}
		})
	}
	wg.Wait()
	q, list := &Members{}, []etcd.Member(nil)
	for i, e := range declared {
		if e.Err == nil && (q.From == nil || e.Seen.Applied > q.From.Seen.Applied) {
			q.From, list = e, known[i]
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
			if e.Conn, err = connectMember(via, nil, entry.Client); err != nil {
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
		return cmp.Or(cmp.Compare(a.NodeName(), b.NodeName()), cmp.Compare(a.ID, b.ID))
	})
	return q, nil
}

// connectMember connects to the member at url: through its own machine, through another machine that was reached, or
// directly.
func connectMember(via *reach.Reach, m *reach.Machine, url string) (*etcd.Client, error) {
	a := via.EtcdAccess(url, clientName(via))
	if m == nil || !m.IsLoggedIn() {
		m = relay(via)
	}
	if m != nil {
		a.Dial, a.Nearby = dialQuickly(m.Host.Dial), m.NearbyEtcd(a)
	}
	client, err := via.ConnectEtcd(a)
	if err == nil {
		via.OnClose(client.Close)
	}
	return client, err
}

// relay returns a machine through which the other members can be reached, or nil.
func relay(via *reach.Reach) *reach.Machine {
	planes := via.AllControlPlanes()
	if i := slices.IndexFunc(planes, (*reach.Machine).IsLoggedIn); i >= 0 {
		return planes[i]
	}
	return nil
}

// controlPlanes returns the machines of via that may have a member, and an unconnected one for each other declared control plane.
func controlPlanes(via *reach.Reach) []*reach.Machine {
	planes := via.AllControlPlanes()
	for _, n := range via.Cluster.ControlPlanes() {
		if !slices.ContainsFunc(planes, func(m *reach.Machine) bool { return m.Node.Name == n.Name }) {
			planes = append(planes, via.NewMachine(n))
		}
	}
	return planes
}

// clientName returns a control plane whose client certificate this command has. Every member accepts it.
func clientName(via *reach.Reach) string {
	for _, n := range via.Cluster.ControlPlanes() {
		if via.Reaches(n) && via.EtcdAccess("", n.Name).Cert != nil {
			return n.Name
		}
	}
	return via.LocalNode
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

// Connect connects to the etcd members on the given machines, and calls [Member.CheckVote] for each. The result
// is never nil, and is usable even with an error, which says why some members are not healthy. [reach.Reach.Disconnect]
// closes the connections.
func Connect(ctx context.Context, via *reach.Reach, machines []*reach.Machine) (*Members, error) {
	q, of, asked := &Members{}, map[*reach.Machine]*Member{}, []*reach.Machine(nil)
	for _, m := range machines {
		isOurs := m.Host != nil && (m.Facts.Cluster == via.Certs.ClusterID() || m.Node.Name == via.LocalNode)
		if !isOurs && via.Reaches(m.Node) { // of the others, only the certificates can tell
			continue
		}
		client, err := m.Etcd()
		if err != nil {
			return q, exit.OnNode(m.Node.Name, err)
		}
		via.OnClose(client.Close)
		asked, of[m] = append(asked, m), &Member{Machine: m, Conn: client}
		q.All = append(q.All, of[m])
	}
	if len(asked) == 0 {
		return q, errors.New("no control plane of this cluster answers")
	}
	return q, reach.ForEach(asked, func(m *reach.Machine) error { return of[m].CheckVote(ctx) })
}

// CheckVote asks the member for its status and stores it in e. It returns an error unless the member is a healthy voter
// in a cluster that has a quorum.
func (e *Member) CheckVote(ctx context.Context) error {
	if e.Seen, e.Err = e.Conn.Status(ctx); e.Err == nil {
		e.ID, e.Err = e.Seen.ID, e.Conn.CheckHealthy(ctx)
	}
	return e.Err
}
