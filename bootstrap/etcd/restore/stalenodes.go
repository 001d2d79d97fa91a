package restore

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/state/keys"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/wait"
	"github.com/slipway/slipway/internal/client/kube"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/pki"
)

// reconcileNodes deletes the Nodes whose machines are gone, registers the machines whose Node is not in the
// restored data, and makes the kubelets of control planes read that data.
func (r *Restore) reconcileNodes(ctx context.Context) error {
	client, err := r.fleet.AnyAPI(ctx)
	if err != nil {
		return err
	}
	warnOfReuse(ctx, r.fleet, client)
	if err := deleteStale(ctx, r, client); err != nil {
		return err
	}
	registered, err := client.NodeNames(ctx)
	if err != nil {
		return err
	}
	if err := reregisterNodes(ctx, r.fleet, registered); err != nil {
		return err
	}
	return refreshControlPlanes(ctx, r.fleet, client, registered)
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
func reregisterNodes(ctx context.Context, f *fleet.Fleet, registered map[string]bool) error {
	var lost []*fleet.Machine
	for _, m := range f.WithRole(config.ControlPlane, config.Worker) {
		if m.Facts.Cluster == f.Certs.ClusterID() && !registered[m.Node.Name] {
			lost = append(lost, m)
		}
	}
	return fleet.RestartKubelets(ctx, f, lost, "its Node is not in what was restored")
}

// refreshControlPlanes restarts the kubelets of the registered control planes, and waits for their next heartbeats.
//
// A kubelet that has lost its API server pauses for up to a minute before it lists pods again. Until then it does not
// know the new mirror pod of etcd, and reports no status for it. Workers are left alone: before Kubernetes 1.35, a
// restart takes a kubelet's pods out of their Services for a moment.
// https://github.com/kubernetes/client-go/blob/v0.37.3/tools/cache/reflector.go (defaultBackoffMax)
func refreshControlPlanes(ctx context.Context, f *fleet.Fleet, client *kube.Client, registered map[string]bool) error {
	planes := slices.DeleteFunc(f.ControlPlanes(), func(m *fleet.Machine) bool {
		return m.Facts.Cluster != f.Certs.ClusterID() || !registered[m.Node.Name] // its kubelet has just started
	})
	if err := fleet.RestartKubelets(ctx, f, planes, "it reads the restored data at once"); err != nil {
		return err
	}
	return f.RunParallelStage("kubelets", planes, func(m *fleet.Machine, sink event.Sink) error {
		ctx, cancel := f.WithTimeout(ctx)
		defer cancel()
		var first *time.Time // it may be from before the restart
		return wait.Wait(ctx, sink, wait.Condition{Name: "its kubelet is back", Node: m.Node.Name,
			Test: func(ctx context.Context) error {
				last, err := client.LastHeartbeat(ctx, m.Node.Name)
				if err != nil {
					return err
				}
				if first = cmp.Or(first, &last); last.Equal(*first) {
					return errors.New("it has sent no heartbeat since its restart")
				}
				return nil
			}})
	})
}
