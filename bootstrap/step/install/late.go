package install

import (
	"context"
	"slices"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/components"
	"github.com/slipway/slipway/internal/client/kube"
)

// Late reports whether o waits for what Slipway has in kube-system. An APIService hands a part of the API to a server that runs in the cluster: until that
// answers, whoever asks what the API offers, such as each controller that starts, waits for it in vain. MetalLB is not needed for the
// cluster to work, and its objects are of kinds that the API must know first.
func Late(o *unstructured.Unstructured) bool {
	return o.GetKind() == "APIService" || o.GetNamespace() == components.MetalLBNamespace
}

// applyLate gives the API its late objects once that runs, or at least what is of it on the named node.
func applyLate(ctx context.Context, f *fleet.Fleet, in *components.Input, on string) error {
	client, err := f.AnyAPI(ctx)
	if err != nil {
		return err
	}
	if on != "" {
		_, err = client.CheckSystemPodsOn(ctx, on)
	} else {
		err = systemReady(ctx, f, in, client)
	}
	if err != nil {
		return err
	}
	objects, err := in.Objects()
	if err != nil {
		return err
	}
	if err := RequireCRDs(ctx, f, in, client); err != nil {
		return err
	}
	// If MetalLB's controller finds no pool, it takes the addresses of all Services away. So pools come before it, and old ones go when the new ones are there.
	first, workloads := lateOnes(objects)
	if err := client.Apply(ctx, first); err != nil {
		return err
	}
	if err := client.Apply(ctx, workloads); err != nil {
		return err
	}
	return client.DeleteRetired(ctx, slices.DeleteFunc(in.RetiredObjects(), func(o *unstructured.Unstructured) bool { return !Late(o) }))
}

// lateOnes are the late objects, and those that they need: a MetalLB that is just being deleted may have taken its namespace and kinds away again.
func lateOnes(objects []*unstructured.Unstructured) (first, workloads []*unstructured.Unstructured) {
	for _, o := range objects {
		switch {
		case Late(o) && kube.IsWorkload(o):
			workloads = append(workloads, o)
		case Late(o), o.GetKind() == "CustomResourceDefinition", o.GetKind() == "Namespace" && o.GetName() == components.MetalLBNamespace:
			first = append(first, o)
		}
	}
	return first, workloads
}
