package restore

import (
	"context"
	"errors"
	"slices"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/install"
	"github.com/slipway/slipway/bootstrap/keys"
	"github.com/slipway/slipway/internal/check"
	"github.com/slipway/slipway/internal/event"
	"github.com/slipway/slipway/internal/kube"
	"github.com/slipway/slipway/internal/spec"
	"github.com/slipway/slipway/pki"
)

// settle makes the restored data and the real machines agree. It deletes Nodes whose machines are gone, and registers machines whose Node is not in
// the data. Then it waits until all components have read the restored data.
func (r *Restore) settle(ctx context.Context) error {
	client, err := r.AnyAPI(ctx)
	if err != nil {
		return err
	}
	warnOfReuse(ctx, r.Fleet, client)
	if err := dropStale(ctx, r.Fleet, client, r.Gone); err != nil {
		return err
	}
	if err := registerAnew(ctx, r.Fleet, client); err != nil {
		return err
	}
	if err := r.RemoveGone(ctx); err != nil {
		return err
	}
	if err := install.WaitRegistered(ctx, r.Fleet); err != nil {
		return err
	}
	var missing *install.NoNetworkError
	if err := install.RequireNetwork(ctx, r.Fleet); errors.As(err, &missing) {
		// The restore must end: until then, the apply that would bring a network is refused.
		r.Sink.Emit(event.Event{Kind: event.Warning, Message: missing.Error() + ": " + missing.Remedy()})
		return nil
	} else if err != nil {
		return err
	}
	if err := install.WaitReady(ctx, r.Fleet, r.Here); err != nil {
		return err
	}
	return waitRelisted(ctx, r.Fleet, r.journal.Base)
}

// warnOfReuse warns if a worker's certificate may be valid for a name or an address of the restored control planes. It refuses nothing:
// the record is in the restored data, so it cannot be read before they run.
func warnOfReuse(ctx context.Context, f *fleet.Fleet, client *kube.Client) {
	guard := keys.NewReuseGuard(f.Cluster, f.Cluster.ControlPlanes(), pki.APIServerNames(f.Cluster), nil)
	if err := guard.Check(ctx, client.Typed, event.Discard); err != nil {
		fleet.Warn(f.Sink, err.Error()+". After the restore, replace a control plane whose name or address a worker had")
	}
}

// dropStale deletes the Nodes of control planes that are not declared, with their pods. It leaves undeclared workers alone: they may have joined
// by themselves, and still run. A copy also deletes the Nodes of those among gone that belong to its original.
func dropStale(ctx context.Context, f *fleet.Fleet, client *kube.Client, gone []*fleet.Machine) error {
	nodes, err := client.AllNodes(ctx)
	if err != nil {
		return err
	}
	var stale []*fleet.Machine
	for _, n := range nodes {
		original := func(m *fleet.Machine) bool { return m.Node.Name == n.Name && fleet.OfOriginal(f, m.Left) }
		if (slices.Contains(n.Roles, string(spec.ControlPlane)) || slices.ContainsFunc(gone, original)) && !f.Declares(n.Name) {
			stale = append(stale, f.NewMachine(spec.Node{Name: n.Name, Role: spec.ControlPlane}))
		}
	}
	return f.EachStage("stale-nodes", stale, func(m *fleet.Machine, sink event.Sink) error {
		if err := client.DeleteNode(ctx, m.Node.Name); err != nil {
			return err
		}
		ctx, cancel := f.Within(ctx)
		defer cancel()
		return check.Wait(ctx, sink, fleet.PodsDropped(client, m.Node.Name)) // DaemonSets create pods on it until the Node is gone
	})
}

// registerAnew restarts running kubelets whose Node is not in the restored data: a kubelet registers only when it starts.
func registerAnew(ctx context.Context, f *fleet.Fleet, client *kube.Client) error {
	registered, err := client.NodeNames(ctx)
	if err != nil {
		return err
	}
	var lost []*fleet.Machine
	for _, m := range f.WithRole(spec.ControlPlane, spec.Worker) {
		if m.Facts.Cluster == f.Certs.ClusterID() && !registered[m.Node.Name] {
			lost = append(lost, m)
		}
	}
	return fleet.RestartKubelets(ctx, f, lost, "its Node is not in what was restored")
}
