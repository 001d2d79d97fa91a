package kube

import (
	"context"
	"fmt"

	"golang.org/x/sync/errgroup"
	appsv1 "k8s.io/api/apps/v1"
	coordinationv1 "k8s.io/api/coordination/v1"
	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/slipway/slipway/distro/kube/subnetlease"
	"github.com/slipway/slipway/internal/base/exit"
)

// Overview holds the objects of all namespaces by which "slipway status" judges a cluster. A [Snapshot] extends it.
// Several goroutines may share an Overview, so none may change or sort its lists.
type Overview struct {
	Nodes         corev1.NodeList
	Pods          corev1.PodList
	Deployments   appsv1.DeploymentList
	DaemonSets    appsv1.DaemonSetList
	Policies      networkingv1.NetworkPolicyList
	Leases        coordinationv1.LeaseList
	IgnoredLeases []subnetlease.Rejection // the nodes whose subnet leases flannel ignores, sorted by name
}

// ReadOverview reads the lists of an [Overview] in parallel, from the API server's cache. It fails if any list does.
func (c *Client) ReadOverview(ctx context.Context) (*Overview, error) {
	o := new(Overview)
	group, listCtx := errgroup.WithContext(ctx)
	startList(listCtx, group, "nodes", c.Typed.CoreV1().Nodes().List, &o.Nodes)
	startList(listCtx, group, "pods", c.Typed.CoreV1().Pods("").List, &o.Pods)
	startList(listCtx, group, "Deployments", c.Typed.AppsV1().Deployments("").List, &o.Deployments)
	startList(listCtx, group, "DaemonSets", c.Typed.AppsV1().DaemonSets("").List, &o.DaemonSets)
	startList(listCtx, group, "NetworkPolicies", c.Typed.NetworkingV1().NetworkPolicies("").List, &o.Policies)
	startList(listCtx, group, "Leases", c.Typed.CoordinationV1().Leases("").List, &o.Leases)
	err := group.Wait()
	if err == nil {
		o.IgnoredLeases, err = c.ignoredLeases(ctx, o.Nodes.Items)
	}
	if err != nil {
		return nil, err
	}
	return o, nil
}

// startList calls list in a goroutine of group, and stores the result in into. Errors name the list as what.
func startList[L any](
	ctx context.Context, group *errgroup.Group, what string,
	list func(context.Context, metav1.ListOptions) (*L, error), into *L,
) {
	group.Go(func() error {
		defer exit.OnPanic()
		found, err := list(ctx, metav1.ListOptions{ResourceVersion: "0"})
		if err != nil {
			return fmt.Errorf("list %s: %w", what, err)
		}
		*into = *found
		return nil
	})
}

// inSystem returns a new slice with the items of the namespace kube-system.
func inSystem[T any, P interface {
	*T
	metav1.Object
}](items []T) (out []T) {
	for i := range items {
		if P(&items[i]).GetNamespace() == metav1.NamespaceSystem {
			out = append(out, items[i])
		}
	}
	return out
}
