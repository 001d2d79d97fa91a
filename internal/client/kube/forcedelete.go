package kube

import (
	"context"
	"fmt"

	"golang.org/x/sync/errgroup"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/fields"
	"k8s.io/utils/ptr"

	"github.com/slipway/slipway/internal/base/exit"
)

// ForceDeletePods deletes all pods of the named node without a grace period, and returns how many. It skips terminating pods
// that have finalizers. Use it only if the node's machine is dead, or its Node is gone.
func (c *Client) ForceDeletePods(ctx context.Context, name string) (int, error) {
	list, err := c.Typed.CoreV1().Pods("").List(ctx, metav1.ListOptions{
		FieldSelector: fields.OneTermEqualSelector("spec.nodeName", name).String(),
	})
	if err != nil {
		return 0, fmt.Errorf("list pods of %s: %w", name, err)
	}
	dropped := 0
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(16)
	for _, p := range list.Items {
		if p.DeletionTimestamp != nil && len(p.Finalizers) > 0 {
			continue
		}
		dropped++
		g.Go(func() error {
			defer exit.OnPanic()
			// Its id, so that a pod which another of that name has replaced elsewhere is left alone.
			err := c.Typed.CoreV1().Pods(p.Namespace).Delete(ctx, p.Name, metav1.DeleteOptions{
				GracePeriodSeconds: ptr.To(int64(0)), Preconditions: metav1.NewUIDPreconditions(string(p.UID)),
			})
			if err != nil && !apierrors.IsNotFound(err) && !apierrors.IsConflict(err) {
				return fmt.Errorf("delete pod %s/%s: %w", p.Namespace, p.Name, err)
			}
			return nil
		})
	}
	return dropped, g.Wait()
}

// DeleteSystemPodsOn deletes the node's pods of a workload in kube-system, with their usual grace period.
func (c *Client) DeleteSystemPodsOn(ctx context.Context, node, workload string) error {
	pods, err := c.podsOn(ctx, metav1.NamespaceSystem, node)
	if err != nil {
		return fmt.Errorf("list pods of %s: %w", node, err)
	}
	for _, p := range pods {
		if WorkloadName(&p) != workload || p.DeletionTimestamp != nil {
			continue
		}
		err := c.Typed.CoreV1().Pods(p.Namespace).Delete(ctx, p.Name, metav1.DeleteOptions{})
		if err != nil && !apierrors.IsNotFound(err) {
			return fmt.Errorf("delete pod %s/%s: %w", p.Namespace, p.Name, err)
		}
	}
	return nil
}

// DeleteOrphanedPods deletes the pods of the named node if its Node has been deleted. Call it before the kubelet
// registers again. Kubernetes deletes them only after 40 seconds, and a new Node of that name would keep them: with
// addresses of the former pod range, and a pod network that still announces that range.
func (c *Client) DeleteOrphanedPods(ctx context.Context, name string) error {
	switch _, err := c.Typed.CoreV1().Nodes().Get(ctx, name, metav1.GetOptions{}); {
	case err == nil:
		return nil
	case !apierrors.IsNotFound(err):
		return fmt.Errorf("read the Node %s: %w", name, err)
	}
	_, err := c.ForceDeletePods(ctx, name)
	return err
}

// AttachedVolumes returns the names of the PersistentVolumes that are attached to the named node.
func (c *Client) AttachedVolumes(ctx context.Context, name string) ([]string, error) {
	list, err := c.Typed.StorageV1().VolumeAttachments().List(ctx, metav1.ListOptions{})
	if err != nil {
		return nil, fmt.Errorf("list volume attachments: %w", err)
	}
	var out []string
	for _, a := range list.Items {
		if a.Spec.NodeName == name {
			out = append(out, ptr.Deref(a.Spec.Source.PersistentVolumeName, a.Name))
		}
	}
	return out, nil
}
