package restore

import (
	"context"
	"slices"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/state/keys"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/wait"
	"github.com/slipway/slipway/internal/client/kube"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/pki"
)

// reconcileNodes deletes the Nodes whose machines are gone, and registers the machines whose Node is not in the
// restored data.
func (r *Restore) reconcileNodes(ctx context.Context) error {
	client, err := r.fleet.AnyAPI(ctx)
	if err != nil {
		return err
	}
	warnOfReuse(ctx, r.fleet, client)
	if err := deleteStale(ctx, r, client); err != nil {
		return err
	}
	return reregisterNodes(ctx, r.fleet, client)
}

// warnOfReuse warns if a worker's certificate may be valid for a name or an address of the restored control planes. It
// cannot refuse the restore: the list of past workers is in the restored data, which is readable only once they run.
func warnOfReuse(ctx context.Context, f *fleet.Fleet, client *kube.Client) {
	guard := keys.NewReuseGuard(f.Cluster, f.Cluster.ControlPlanes(), pki.APIServerNames(f.Cluster), nil)
	if err := guard.Check(ctx, client.Typed); err != nil {
		fleet.Warn(f.Sink, err.Error()+". After the restore, replace a control plane whose name or address a worker had")
	}
}

// findStale returns the Nodes in the restored data that the file does not declare and whose kubelets will not return.
// The restore would wait for their pods in vain. Workers that have joined by themselves may still run, and stay.
func findStale(ctx context.Context, r *Restore, client *kube.Client) (stale []*fleet.Machine, err error) {
	nodes, err := client.AllNodes(ctx)
	if err != nil {
		return nil, err
	}
	applied, err := client.ManagedNodes(ctx)
	if err != nil {
		return nil, err
	}
	for _, n := range nodes {
		gone := slices.IndexFunc(r.removal.Gone, func(m *fleet.Machine) bool { return m.Node.Name == n.Name })
		var isStale bool
		switch {
		case r.fleet.Declares(n.Name):
		case slices.Contains(n.Roles, string(config.ControlPlane)), gone >= 0 &&
			fleet.IsOriginalID(r.fleet, r.removal.Gone[gone].FormerClusterID):
			isStale = true
		case r.fleet.LocalNode != "": // such a restore waits for no worker
		case r.copyOf != "": // every worker belongs to the original
			isStale = true
		case gone >= 0: // the remove step handles workers that have not left yet
			isStale = r.removal.Gone[gone].FormerClusterID != ""
		default: // the control planes' record lacks a worker that was removed after the archive was taken
			isStale = r.inPlace && slices.ContainsFunc(applied, func(a kube.NodeSummary) bool { return a.Name == n.Name })
		}
		if isStale {
			stale = append(stale, r.fleet.NewMachine(config.Node{Name: n.Name, Role: config.ControlPlane}))
		}
	}
	return stale, nil
}

// deleteStale deletes the Nodes that [findStale] returns, with their pods.
func deleteStale(ctx context.Context, r *Restore, client *kube.Client) error {
	stale, err := findStale(ctx, r, client)
	if err != nil {
		return err
	}
	return r.fleet.RunParallelStage("stale-nodes", stale, func(m *fleet.Machine, sink event.Sink) error {
		if err := client.DeleteNode(ctx, m.Node.Name); err != nil {
			return err
		}
		ctx, cancel := r.fleet.WithTimeout(ctx)
		defer cancel()
		// DaemonSets create pods on it until the Node is gone.
		return wait.Wait(ctx, sink, fleet.PodsDeletedCondition(client, m.Node.Name))
	})
}

// reregisterNodes restarts running kubelets whose Node is not in the restored data: a kubelet registers only when it
// starts.
func reregisterNodes(ctx context.Context, f *fleet.Fleet, client *kube.Client) error {
	registered, err := client.NodeNames(ctx)
	if err != nil {
		return err
	}
	var lost []*fleet.Machine
	for _, m := range f.WithRole(config.ControlPlane, config.Worker) {
		if m.Facts.Cluster == f.Certs.ClusterID() && !registered[m.Node.Name] {
			lost = append(lost, m)
		}
	}
	return fleet.RestartKubelets(ctx, f, lost, "its Node is not in what was restored")
}
