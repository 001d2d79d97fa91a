package join

import (
	"context"
	"errors"
	"io/fs"
	"slices"
	"time"

	"k8s.io/client-go/kubernetes"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/state/declaration"
	"github.com/slipway/slipway/bootstrap/state/keys"
	"github.com/slipway/slipway/bootstrap/state/lock"
	"github.com/slipway/slipway/internal/base/durable"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/config"
)

// joinControlPlane makes this machine a control plane. All checks come before the first change, and slow preparations before its turn: machines enter
// the cluster one at a time.
func joinControlPlane(ctx context.Context, f *fleet.Fleet, m *fleet.Machine, client kubernetes.Interface, j Options, reuse keys.ReuseGuard) error {
	n := m.Node
	if err := guardNotWorker(n); err != nil {
		return err
	}
	if err := EnsureNodeCerts(f, n); err != nil {
		return err
	}
	if err := f.OpenBundle(); err != nil {
		return err
	}
	peers, err := lock.PeerAPIs(ctx, f, lock.Peers(f, n.Name))
	if err != nil {
		return err
	}
	if err := reuse.Check(ctx, peers[0].Typed, f.Sink); err != nil {
		return err
	}
	if err := inspect(ctx, f, m, client); err != nil {
		return err
	}
	err = f.EachStage("payload", f.Machines, func(m *fleet.Machine, sink event.Sink) error {
		if err := claim(ctx, m, sink); err != nil {
			return err
		}
		return m.Agent.SendBlobs(ctx, f.Bundle, m.Changes, sink)
	})
	if err != nil {
		return err
	}
	return lock.InTurn(ctx, f, peers, n.Name, func(ctx context.Context) error { return enterInTurn(ctx, f, peers[0], m, j) })
}

// reuseGuard returns the guard for the name and the address of n, which joins c as a control plane.
func (j Options) reuseGuard(c *config.Cluster, n config.Node) keys.ReuseGuard {
	return keys.NewReuseGuard(c, c.ControlPlanes(), keys.NodeNames(n), j.AllowReuse)
}

// withControlPlane returns c with n as one more control plane. If n is in c already, this is another attempt to join.
func withControlPlane(c *config.Cluster, n config.Node) (*config.Cluster, error) {
	switch {
	case c.LoadBalancer.Kind == config.Direct:
		return nil, fleet.Unfit(n.Name, "the cluster has no endpoint that outlives its one control plane, so it cannot have a second",
			"begin it anew with slipway init --endpoint HOST:PORT; workers can join as it is")
	case c.LoadBalancer.Kind == config.VIP && c.LoadBalancers()[0].Role == config.LoadBalancer:
		return nil, fleet.Unfit(n.Name, "the cluster's endpoint is held by load-balancer nodes, which a joining machine cannot tell of a new control plane",
			"declare the control planes in the cluster's file from the start")
	}
	grown := *c
	grown.Nodes = slices.Clone(c.Nodes)
	for i, other := range c.Nodes {
		switch {
		case other.Name == n.Name && other.Address == n.Address && other.Role == n.Role:
			grown.Nodes[i] = n // its second try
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
func guardNotWorker(n config.Node) error {
	own, here, err := declaration.Own()
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	for _, o := range own.Nodes {
		if o.Name == here && o.Role == config.Worker {
			return fleet.Unfit(n.Name, "this machine has joined as a worker", "slipway reset, then join as a control plane")
		}
	}
	return nil
}

// EnsureNodeCerts issues the certificates of n that are missing. It issues none for other machines: they have theirs.
func EnsureNodeCerts(f *fleet.Fleet, n config.Node) error {
	alone := *f.Cluster
	alone.Nodes = []config.Node{n}
	_, err := f.Certs.Ensure(&alone, time.Now())
	return err
}

// keepState saves the certificates and the declaration on this machine, for commands that run on it later. It uses certificates that an earlier attempt
// issued: new ones would restart what runs.
func keepState(f *fleet.Fleet, n config.Node) error {
	if err := durable.MkdirAll(declaration.Dir, 0o700); err != nil {
		return err
	}
	if ok, err := f.AdoptStateDir(declaration.StateDir); err != nil {
		return err
	} else if !ok {
		return fleet.Unfit(n.Name, declaration.StateDir+" holds another cluster", "slipway reset first")
	}
	if err := EnsureNodeCerts(f, n); err != nil {
		return err
	}
	if err := f.Dir.Save(f.Certs); err != nil {
		return err
	}
	return declaration.SaveHere(f)
}
