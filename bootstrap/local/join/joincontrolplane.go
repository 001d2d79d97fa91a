package join

import (
	"context"
	"errors"
	"io/fs"
	"slices"
	"time"

	"k8s.io/client-go/kubernetes"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/operation"
	"github.com/slipway/slipway/bootstrap/state/declaration"
	"github.com/slipway/slipway/bootstrap/state/keys"
	"github.com/slipway/slipway/bootstrap/state/lock"
	"github.com/slipway/slipway/bootstrap/state/record"
	"github.com/slipway/slipway/bootstrap/step"
	"github.com/slipway/slipway/bootstrap/step/connectivity"
	"github.com/slipway/slipway/internal/base/durable"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/client/kube"
	"github.com/slipway/slipway/internal/config"
)

// planControlPlane checks m, and plans its join as a control plane. The order keeps the cluster healthy after an
// interruption. The payload is sent before the lock is taken, because control planes join one at a time.
func (o Options) planControlPlane(
	ctx context.Context, f *fleet.Fleet, m *fleet.Machine, client kubernetes.Interface, reuse keys.ReuseGuard, p *operation.Plan,
) error {
	n := m.Node
	if err := guardNotWorker(f.Local, n); err != nil {
		return err
	}
	if err := EnsureNodeCerts(f, n); err != nil {
		return err
	}
	if err := f.OpenBundle(); err != nil {
		return err
	}
	peers, err := lock.PeerAPIs(ctx, f, lock.OtherControlPlanes(f, n.Name))
	if err != nil {
		return err
	}
	if err := reuse.Check(ctx, peers[0].Typed); err != nil {
		return err
	}
	if err := keys.AdmitNodes(f, o.AllowReuse); err != nil {
		return err
	}
	if err := inspect(ctx, f, m, client); err != nil {
		return err
	}
	api := peers[0]
	p.Peers = func(context.Context) ([]*kube.Client, error) { return peers, nil }
	p.Recheck = func(ctx context.Context) error { return o.followDeclaration(ctx, f, api, n) }
	p.Begin = func(context.Context) error { return saveState(f, n) }
	p.Steps = slices.Concat(
		step.Unlocked(step.OnMachines(f, "payload", "programs and images are unpacked", f.Machines,
			func(ctx context.Context, m *fleet.Machine, sink event.Sink) error {
				if err := claim(ctx, m, sink); err != nil {
					return err
				}
				return m.SendBlobs(ctx, sink)
			})),
		step.New("declare", "the cluster reserves its name and address, and the others' firewalls admit it",
			func(ctx context.Context) error { return declareControlPlane(ctx, api.Typed, n, o) }),
		step.New("snapshot", "etcd's data is saved on this machine", func(ctx context.Context) error { return snapshotPeers(ctx, f, m) }),
		step.New("record", "the join is recorded",
			func(ctx context.Context) error {
				return record.Amend(ctx, f, api, "join", record.Amendment{Joined: &m.Node})
			}),
		step.Stage(f, "balancers", "the other load balancers learn of it, one at a time",
			func(ctx context.Context, sink event.Sink) error { return updateBalancers(ctx, f, api, m, sink) }),
		step.New("join", "its etcd member joins as a learner, starts, and gets a vote",
			func(ctx context.Context) error { return startMember(ctx, f, m) }, n.Name),
		step.Stage(f, "ready", "its Node and its pods become Ready",
			func(ctx context.Context, sink event.Sink) error { return waitControlPlane(ctx, f, api, m, sink) }, n.Name),
		step.Unlocked(step.New("test", testsNetwork,
			func(ctx context.Context) error { return connectivity.WaitJoined(ctx, f, api, n.Name) })),
	)
	return nil
}

// reuseGuard returns the guard for the name and the address of n, which joins c as a control plane.
func (o Options) reuseGuard(c *config.Cluster, n config.Node) keys.ReuseGuard {
	return keys.NewReuseGuard(c, c.ControlPlanes(), keys.NodeNames(n), o.AllowReuse)
}

// withControlPlane returns a completed copy of c with n as another control plane. If c has n already, from an earlier
// attempt, n replaces that entry. It refuses a name or an address in use, and an endpoint that cannot take n.
func withControlPlane(c *config.Cluster, n config.Node) (*config.Cluster, error) {
	switch {
	case c.LoadBalancer.Kind == config.Direct:
		return nil, fleet.UnfitError(n.Name,
			"the cluster has no endpoint that outlives its one control plane, so it cannot have a second",
			"begin it anew with slipway init --endpoint HOST:PORT; workers can join as it is")
	case c.LoadBalancer.Kind == config.VIP && c.LoadBalancers()[0].Role == config.LoadBalancer:
		return nil, fleet.UnfitError(n.Name,
			"the cluster's endpoint is held by load-balancer nodes, which a joining machine cannot tell of a new control plane",
			"declare the control planes in the cluster's file from the start")
	}
	grown := *c
	grown.Nodes = slices.Clone(c.Nodes)
	for i, other := range c.Nodes {
		switch {
		case other.Name == n.Name && other.Address == n.Address && other.Role == n.Role:
			grown.Nodes[i] = n // from an earlier attempt
			return declaration.Complete(&grown)
		case other.Name == n.Name:
			return nil, nameTaken(n.Name)
		case other.Address == n.Address:
			return nil, addressTaken(n, other)
		}
	}
	grown.Nodes = append(grown.Nodes, n)
	return declaration.Complete(&grown)
}

// guardNotWorker refuses a machine that is a worker of a cluster.
func guardNotWorker(l fleet.Local, n config.Node) error {
	own, here, err := declaration.LoadLocal(l)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	for _, other := range own.Nodes {
		if other.Name == here && other.Role == config.Worker {
			return fleet.UnfitError(n.Name, "this machine has joined as a worker", "slipway reset, then join as a control plane")
		}
	}
	return nil
}

// EnsureNodeCerts adds to f.Certs the certificates that n lacks. It issues none for other nodes, and saves nothing.
func EnsureNodeCerts(f *fleet.Fleet, n config.Node) error {
	alone := *f.Cluster
	alone.Nodes = []config.Node{n}
	_, err := f.Certs.Ensure(&alone, time.Now())
	return err
}

// saveState saves the certificates and the declaration on this machine for later commands. It reuses the certificates
// of an earlier attempt, because new ones would restart running components.
func saveState(f *fleet.Fleet, n config.Node) error {
	if err := durable.MkdirAll(f.Local.Path(declaration.Dir), 0o700); err != nil {
		return err
	}
	if ok, err := f.AdoptStateDir(f.Local.Path(declaration.StateDir)); err != nil {
		return err
	} else if !ok {
		return fleet.UnfitError(n.Name, declaration.StateDir+" holds another cluster", "slipway reset first")
	}
	if err := EnsureNodeCerts(f, n); err != nil {
		return err
	}
	if err := f.Dir.Save(f.Certs); err != nil {
		return err
	}
	return declaration.SaveLocal(f)
}
