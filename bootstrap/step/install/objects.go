package install

import (
	"context"
	"slices"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/state/desired"
	"github.com/slipway/slipway/components"
	"github.com/slipway/slipway/internal/base/wait"
	"github.com/slipway/slipway/internal/client/kube"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/plan"
)

// ObserveObjects adds to p how the cluster's own objects and Nodes differ from the desired ones. If the cluster has
// never served, all objects are new. Otherwise it returns an error if no API server answers.
func ObserveObjects(ctx context.Context, f *fleet.Fleet, in *components.Input, p *plan.Plan) error {
	objects, err := in.Objects()
	if err != nil {
		return err
	}
	client, err := f.AnyAPI(ctx)
	if err != nil && !fleet.HasServed(f) {
		for _, o := range objects {
			p.Objects = append(p.Objects, plan.Object{ID: kube.ID(o), Action: node.Create})
		}
		return nil
	}
	if err != nil {
		return err
	}
	changes, err := client.Diff(ctx, objects)
	if err != nil {
		return err
	}
	retired, err := client.DiffRetired(ctx, in.RetiredObjects())
	if err != nil {
		return err
	}
	changes = append(changes, retired...)
	if fleet.IsCopy(f) && len(f.Cluster.AddressPools) > 0 {
		p.Warnings = append(p.Warnings,
			"the addresses of Services are not announced: the cluster was restored, and the original may still run. "+
				"If it has taken the original's place for good: slipway apply --replaces-original")
	}
	if fleet.IsCopy(f) && f.Cluster.HasBMCs() {
		p.Warnings = append(p.Warnings,
			"the cluster uses no BMC: it was restored, and the original may still run. "+
				"If it has taken the original's place for good: slipway apply --replaces-original")
	}
	nodes, err := client.DiffNodes(ctx, desired.Nodes(f))
	AddObjectChanges(p, append(changes, nodes...))
	return err
}

// AddObjectChanges appends changes to p.Objects.
func AddObjectChanges(p *plan.Plan, changes []kube.Change) {
	for _, c := range changes {
		p.Objects = append(p.Objects, ToPlanObject(c))
	}
}

// ToPlanObject converts c to its form in a plan.
func ToPlanObject(c kube.Change) plan.Object {
	action := node.Update
	switch {
	case c.Create:
		action = node.Create
	case c.Delete:
		action = node.Delete
	}
	return plan.Object{ID: c.ID, Action: action, Before: c.Before, After: c.After}
}

// ApplyObjects applies objects, and deletes the retired objects of in for which [IsLate] is false. It is idempotent.
func ApplyObjects(ctx context.Context, client *kube.Client, in *components.Input, objects []*unstructured.Unstructured) error {
	if err := client.Apply(ctx, objects); err != nil {
		return err
	}
	return client.DeleteRetired(ctx, slices.DeleteFunc(in.RetiredObjects(), IsLate))
}

// applyEarlyObjects applies the objects that are not late. It retries, because a new API server first creates its own
// roles.
func applyEarlyObjects(ctx context.Context, f *fleet.Fleet, in *components.Input, converged <-chan struct{}) error {
	objects, err := in.Objects()
	if err != nil {
		return err
	}
	objects = slices.DeleteFunc(objects, IsLate)
	return waitStageAfter(ctx, f, "objects", converged, wait.Condition{
		Name: "the API holds the cluster's objects",
		Test: func(ctx context.Context) error {
			client, err := f.AnyAPI(ctx)
			if err != nil {
				return err
			}
			return ApplyObjects(ctx, client, in, objects)
		},
	})
}

// checkSystemReady returns an error unless all of Slipway's workloads in kube-system run. Those of users are ignored:
// they must not block a change, and status reports them.
func checkSystemReady(ctx context.Context, f *fleet.Fleet, in *components.Input, client *kube.Client) error {
	objects, err := in.Objects()
	if err != nil {
		return err
	}
	var own []string
	for _, o := range objects {
		if kind := o.GetKind(); kind == "DaemonSet" || kind == "Deployment" {
			own = append(own, o.GetName())
		}
	}
	return client.CheckSystemReadyExcept(ctx, fleet.SkipDisconnected(f), own...)
}
