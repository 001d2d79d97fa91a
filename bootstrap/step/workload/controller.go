package workload

import (
	"context"
	"math"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"

	"github.com/slipway/slipway/internal/client/kube"
)

// unknown is the number of replicas of a controller that does not say how many it wants.
const unknown = -1

// controller is what the object of a workload says about its pods.
type controller struct {
	replicas int                   // wanted, or unknown; of a DaemonSet, the pods that it has yet to create
	selector *metav1.LabelSelector // nil if it is not known
	limit    int                   // no more pods count as available: the others wait for minReadySeconds
	gone     bool                  // it is deleted, or being deleted
}

// readController reads the object of w.
func readController(ctx context.Context, client *kube.Client, w workload) (controller, error) {
	c, err := readObject(ctx, client, w)
	if apierrors.IsNotFound(err) {
		return controller{gone: true}, nil
	}
	return c, err
}

func readObject(ctx context.Context, client *kube.Client, w workload) (controller, error) {
	apps, get := client.Typed.AppsV1(), metav1.GetOptions{}
	switch {
	case w.is("Deployment"):
		o, err := apps.Deployments(w.Namespace).Get(ctx, w.Name, get)
		if err != nil {
			return controller{}, err
		}
		limit := availableLimit(o, o.Spec.MinReadySeconds, o.Status.ObservedGeneration, o.Status.AvailableReplicas)
		return controller{int(ptr.Deref(o.Spec.Replicas, 1)), o.Spec.Selector, limit, o.DeletionTimestamp != nil}, nil
	case w.is("ReplicaSet"):
		o, err := apps.ReplicaSets(w.Namespace).Get(ctx, w.Name, get)
		if err != nil {
			return controller{}, err
		}
		limit := availableLimit(o, o.Spec.MinReadySeconds, o.Status.ObservedGeneration, o.Status.AvailableReplicas)
		return controller{int(ptr.Deref(o.Spec.Replicas, 1)), o.Spec.Selector, limit, o.DeletionTimestamp != nil}, nil
	case w.is("StatefulSet"):
		o, err := apps.StatefulSets(w.Namespace).Get(ctx, w.Name, get)
		if err != nil {
			return controller{}, err
		}
		limit := availableLimit(o, o.Spec.MinReadySeconds, o.Status.ObservedGeneration, o.Status.AvailableReplicas)
		return controller{int(ptr.Deref(o.Spec.Replicas, 1)), o.Spec.Selector, limit, o.DeletionTimestamp != nil}, nil
	case w.is("DaemonSet"):
		o, err := apps.DaemonSets(w.Namespace).Get(ctx, w.Name, get)
		if err != nil {
			return controller{}, err
		}
		s, limit := o.Status, math.MaxInt
		// The status does not say which pod is too young, so none may be.
		if availableLimit(o, o.Spec.MinReadySeconds, s.ObservedGeneration, s.NumberAvailable) < int(s.NumberReady) {
			limit = 0
		}
		missing := max(0, int(s.DesiredNumberScheduled-s.CurrentNumberScheduled))
		return controller{missing, o.Spec.Selector, limit, o.DeletionTimestamp != nil}, nil
	}
	replicas, err := client.ReadScale(ctx, w.groupVersionKind(), w.Namespace, w.Name)
	if err != nil && !apierrors.IsNotFound(err) && ctx.Err() == nil {
		// A pod may name any owner, and its API may be down. All of its pods are then expected back.
		replicas, err = unknown, nil
	}
	return controller{replicas: replicas, limit: math.MaxInt}, err
}

// availableLimit returns how many Ready pods of o may count as available. Only minReadySeconds needs the controller's
// status, which lags behind the pods. The operator's clock is not compared with those of the nodes.
func availableLimit(o metav1.Object, minReadySeconds int32, observedGeneration int64, available int32) int {
	switch {
	case minReadySeconds == 0:
		return math.MaxInt
	case observedGeneration < o.GetGeneration():
		return 0
	}
	return int(available)
}
