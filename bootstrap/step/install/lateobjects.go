package install

import (
	"context"
	"slices"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/components"
	"github.com/slipway/slipway/internal/client/kube"
)

// IsLate reports whether o must be applied only after Slipway's pods in kube-system run. That is so for an APIService,
// which blocks API discovery until its server answers. It is also so for MetalLB's objects, which the cluster does not
// depend on and whose kinds must be defined first.
func IsLate(o *unstructured.Unstructured) bool {
	return o.GetKind() == "APIService" || o.GetNamespace() == components.MetalLBNamespace
}

// applyLate applies the objects for which [IsLate] is true. It returns an error until Slipway's pods in kube-system run.
// If on is not "", only the pods on that node count.
func applyLate(ctx context.Context, f *fleet.Fleet, in *components.Input, on string) error {
	client, err := f.AnyAPI(ctx)
	if err != nil {
		return err
	}
	objects, err := in.Objects()
	if err != nil {
		return err
	}
	if err := rollWithoutSkipped(ctx, f, client, slices.DeleteFunc(slices.Clone(objects), IsLate)); err != nil {
		return err
	}
	if on != "" {
		_, err = client.CheckSystemPodsOn(ctx, on)
	} else {
		err = checkSystemReady(ctx, f, in, client)
	}
	if err != nil {
		return err
	}
	// If MetalLB's controller finds no pool, it takes the addresses of all Services away. So pools come before it, and
	// old ones go when the new ones are there.
	first, workloads := splitLateObjects(objects)
	if err := client.Apply(ctx, first); err != nil {
		return err
	}
	if err := client.Apply(ctx, workloads); err != nil {
		return err
	}
	if err := rollWithoutSkipped(ctx, f, client, workloads); err != nil {
		return err
	}
	return client.DeleteRetired(ctx, slices.DeleteFunc(in.RetiredObjects(), func(o *unstructured.Unstructured) bool {
		return !IsLate(o)
	}))
}

// rollWithoutSkipped calls [kube.Client.RollDaemonSetWithout] for the DaemonSets among objects, if machines
// are skipped. It returns an error until they are rolled out on all other nodes.
func rollWithoutSkipped(
	ctx context.Context, f *fleet.Fleet, client *kube.Client, objects []*unstructured.Unstructured,
) error {
	away := fleet.SkipDisconnected(f)
	for _, o := range objects {
		if len(away) > 0 && o.GetKind() == "DaemonSet" {
			if err := client.RollDaemonSetWithout(ctx, o.GetNamespace(), o.GetName(), away); err != nil {
				return err
			}
		}
	}
	return nil
}

// splitLateObjects returns the late objects, with the workloads apart. first includes the CRDs and MetalLB's namespace,
// because an unfinished deletion of MetalLB may have removed those again.
func splitLateObjects(objects []*unstructured.Unstructured) (first, workloads []*unstructured.Unstructured) {
	for _, o := range objects {
		switch {
		case IsLate(o) && kube.IsWorkload(o):
			workloads = append(workloads, o)
		case IsLate(o), o.GetKind() == "CustomResourceDefinition",
			o.GetKind() == "Namespace" && o.GetName() == components.MetalLBNamespace:
			first = append(first, o)
		}
	}
	return first, workloads
}
