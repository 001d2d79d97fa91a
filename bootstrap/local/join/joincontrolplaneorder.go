package join

import (
	"context"
	"errors"
	"fmt"

	"k8s.io/client-go/kubernetes"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/state/declaration"
	"github.com/slipway/slipway/bootstrap/state/desired"
	"github.com/slipway/slipway/bootstrap/state/record"
	"github.com/slipway/slipway/bootstrap/step/install"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/wait"
	"github.com/slipway/slipway/internal/client/kube"
	"github.com/slipway/slipway/internal/config"
)

// addControlPlane adds the control plane m to the cluster. The caller must hold the join lock. The order keeps the
// cluster healthy after an interruption: declare the node, update the load balancers, add the etcd member as a
// learner, start the machine, and promote the member.
func addControlPlane(ctx context.Context, f *fleet.Fleet, api *kube.Client, m *fleet.Machine, o Options) error {
	// Other machines may have joined, or started an upgrade, while this one waited for the lock.
	c, err := readDeclaration(ctx, api.Typed, o.Bundle, m.Node.Name)
	if err != nil {
		return err
	}
	if v := f.Bundle.Manifest().Kubernetes; c.Kubernetes != v {
		return fleet.UnfitError(m.Node.Name,
			fmt.Sprintf("the cluster was upgraded to Kubernetes %s while this machine waited, and its bundle is of %s",
				c.Kubernetes, v), "join again, with the bundle of "+c.Kubernetes)
	}
	if f.Cluster, err = withControlPlane(c, m.Node); err != nil {
		return err
	}
	if err := saveState(f, m.Node); err != nil {
		return err
	}
	if err := declareControlPlane(ctx, api.Typed, m.Node, o); err != nil {
		return err
	}
	if err := snapshotPeers(ctx, f, m); err != nil { // the others' firewalls admit only a declared control plane to etcd
		return err
	}
	if err := record.Amend(ctx, f, api, "join", record.Amendment{Joined: &m.Node}); err != nil {
		return err
	}
	err = f.RunStage("balancers", func(sink event.Sink) error {
		return updateBalancers(ctx, f, api, m, sink)
	})
	if err != nil {
		return err
	}
	if err := startMember(ctx, f, m); err != nil {
		return err
	}
	return f.RunStage("ready", func(sink event.Sink) error {
		ctx, cancel := f.WithTimeout(ctx)
		defer cancel()
		all := append(m.ReadyConditions(), install.JoinedCondition(f, m.Node.Name, f.CheckNodesReady))
		for _, want := range desired.Nodes(f) {
			all = append(all, wait.Condition{Name: "labels and taints are set", Node: want.Name,
				Test: func(ctx context.Context) error {
					return api.UpdateNode(ctx, want)
				}})
		}
		if e := f.EndpointCondition(); e != nil {
			all = append(all, *e)
		}
		return wait.Wait(ctx, sink, all...)
	})
}

// declareControlPlane adds n to the declaration, which reserves its name and address. If a worker got a certificate
// for either in the meantime, it removes n again and returns an error.
func declareControlPlane(ctx context.Context, client kubernetes.Interface, n config.Node, o Options) error {
	var before config.Cluster
	err := declaration.Change(ctx, client, func(c *config.Cluster) error {
		grown, err := withControlPlane(c, n)
		if err == nil {
			before, *c = *c, *grown
		}
		return err
	})
	if err != nil {
		return err
	}
	if err = o.reuseGuard(&before, n).Check(ctx, client); err == nil {
		return nil
	}
	return errors.Join(err, declaration.Change(ctx, client, func(c *config.Cluster) error {
		c.Nodes = before.Nodes
		return nil
	}))
}
