package takeover

import (
	"context"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/components"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/wait"
	"github.com/slipway/slipway/internal/client/kube"
	"github.com/slipway/slipway/internal/kubeadm"
)

// adoptObjects makes Slipway the owner of the objects that kubeadm created and Slipway also has. It deletes the old
// agent of the pod network; what that has set up on the machines stays, and Slipway's agent uses it.
func adoptObjects(ctx context.Context, f *fleet.Fleet, in *components.Input) error {
	return f.RunStage("take-over", func(sink event.Sink) error {
		client, objects, err := apiObjects(ctx, f, in)
		if err != nil {
			return err
		}
		if err := client.TakeOwnership(ctx, objects); err != nil {
			return err
		}
		gone, err := kubeadm.FindLeftovers(ctx, client, f.Cluster.Network)
		if err != nil {
			return err
		}
		ctx, cancel := f.WithTimeout(ctx)
		defer cancel()
		var conditions []wait.Condition
		for _, g := range gone {
			if g.Kind != "DaemonSet" {
				continue
			}
			conditions = append(conditions, wait.Condition{Name: g.ID() + " is gone", Test: func(ctx context.Context) error {
				return client.DeleteDaemonSet(ctx, g.Namespace, g.Name)
			}})
		}
		return wait.Wait(ctx, sink, conditions...)
	})
}

// apiObjects returns a client, and the objects that Slipway manages.
func apiObjects(
	ctx context.Context, f *fleet.Fleet, in *components.Input,
) (*kube.Client, []*unstructured.Unstructured, error) {
	client, err := f.AnyAPI(ctx)
	if err != nil {
		return nil, nil, err
	}
	objects, err := in.Objects()
	return client, objects, err
}
