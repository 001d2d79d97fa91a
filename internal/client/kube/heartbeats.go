package kube

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/slipway/slipway/internal/base/layout"
)

// CheckLeasesRenewed returns nil if the kubelets of nodes, the controller manager and the scheduler have all written their
// Leases since the etcd revision after. It compares revisions, because the times in restored Leases prove nothing.
func (c *Client) CheckLeasesRenewed(ctx context.Context, nodes []string, after int64) error {
	late := map[string]bool{}
	for _, place := range []struct {
		namespace string
		names     []string
	}{
		{"kube-node-lease", nodes},
		{metav1.NamespaceSystem, []string{layout.ControllerManager, layout.Scheduler}},
	} {
		list, err := c.Typed.CoordinationV1().Leases(place.namespace).List(ctx, metav1.ListOptions{})
		if err != nil {
			return fmt.Errorf("list leases in %s: %w", place.namespace, err)
		}
		renewed := map[string]bool{}
		for _, l := range list.Items {
			at, err := strconv.ParseInt(l.ResourceVersion, 10, 64)
			if err != nil {
				return fmt.Errorf("lease %s/%s: %w", l.Namespace, l.Name, err)
			}
			renewed[l.Name] = at > after
		}
		for _, name := range place.names {
			if !renewed[name] {
				late[name] = true
			}
		}
	}
	if len(late) == 0 {
		return nil
	}
	var names []string
	for name := range late {
		names = append(names, name)
	}
	slices.Sort(names)
	return fmt.Errorf("not renewed since: %s", summarize(names))
}

// LastHeartbeat returns when the node's kubelet last renewed its Lease, or the zero time if it never did.
func (c *Client) LastHeartbeat(ctx context.Context, node string) (time.Time, error) {
	lease, err := c.Typed.CoordinationV1().Leases(corev1.NamespaceNodeLease).Get(ctx, node, metav1.GetOptions{})
	if apierrors.IsNotFound(err) || err == nil && lease.Spec.RenewTime == nil {
		return time.Time{}, nil
	}
	if err != nil {
		return time.Time{}, err
	}
	return lease.Spec.RenewTime.Time, nil
}
