package join

import (
	"context"
	"errors"
	"fmt"

	"k8s.io/client-go/kubernetes"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/state/declaration"
	"github.com/slipway/slipway/bootstrap/state/desired"
	"github.com/slipway/slipway/bootstrap/step/install"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/wait"
	"github.com/slipway/slipway/internal/client/kube"
	"github.com/slipway/slipway/internal/config"
)

// followDeclaration sets f.Cluster to the present declaration, with n. Other machines may have joined, or started an
// upgrade, while this one waited for the lock.
func (o Options) followDeclaration(ctx context.Context, f *fleet.Fleet, api *kube.Client, n config.Node) error {
	c, err := readDeclaration(ctx, api.Typed, o.Bundle, n.Name)
	if err != nil {
		return err
	}
	if v := f.Bundle.Manifest().Kubernetes; c.Kubernetes != v {
		return fleet.UnfitError(n.Name,
			fmt.Sprintf("the cluster was upgraded to Kubernetes %s while this machine waited, and its bundle is of %s",
				c.Kubernetes, v), "join again, with the bundle of "+c.Kubernetes)
	}
	if c, err = withControlPlane(c, n); err == nil {
		f.Cluster = c
	}
	return err
}

// waitControlPlane waits until m works as a control plane, and gives its Node its labels and taints.
func waitControlPlane(ctx context.Context, f *fleet.Fleet, api *kube.Client, m *fleet.Machine, sink event.Sink) error {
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
