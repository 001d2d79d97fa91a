package kube

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/util/retry"
)

// CheckNodesReady returns nil if every named node is registered and Ready.
func (c *Client) CheckNodesReady(ctx context.Context, names []string) error {
	list, err := c.Typed.CoreV1().Nodes().List(ctx, metav1.ListOptions{ResourceVersion: "0"})
	if err != nil {
		return err
	}
	state := map[string]string{}
	for _, n := range list.Items {
		state[n.Name] = NotReadyReason(&n)
	}
	var waiting []string
	for _, name := range names {
		why, registered := state[name]
		if !registered {
			why = "not registered"
		}
		if why != "" {
			waiting = append(waiting, name+": "+why)
		}
	}
	if len(waiting) > 0 {
		slices.Sort(waiting)
		return fmt.Errorf("%d of %d nodes Ready; %s", len(names)-len(waiting), len(names), summarize(waiting))
	}
	return nil
}

// CheckNodeReady returns nil if the node is Ready. A kubelet's credentials suffice for its own node.
func (c *Client) CheckNodeReady(ctx context.Context, name string) error {
	n, err := c.Typed.CoreV1().Nodes().Get(ctx, name, metav1.GetOptions{})
	if err != nil {
		return err
	}
	if why := NotReadyReason(n); why != "" {
		return fmt.Errorf("it is not Ready: %s", why)
	}
	return nil
}

// CheckNodeVersion returns nil if the node is Ready and its kubelet has that version, given without "v".
func (c *Client) CheckNodeVersion(ctx context.Context, name, version string) error {
	n, err := c.Typed.CoreV1().Nodes().Get(ctx, name, metav1.GetOptions{})
	if err != nil {
		return err
	}
	if got := n.Status.NodeInfo.KubeletVersion; got != "v"+version {
		return fmt.Errorf("its kubelet is of %s, not v%s", got, version)
	}
	if why := NotReadyReason(n); why != "" {
		return fmt.Errorf("it is not Ready: %s", why)
	}
	return nil
}

// ResetNodeReady sets the Ready condition of a Node to Unknown, as Kubernetes does after a minute without heartbeats.
// The kubelet's next report replaces it. A Node that is missing or not Ready is left alone.
func (c *Client) ResetNodeReady(ctx context.Context, name string) error {
	err := retry.RetryOnConflict(retry.DefaultRetry, func() error {
		n, err := c.Typed.CoreV1().Nodes().Get(ctx, name, metav1.GetOptions{})
		if err != nil || NotReadyReason(n) != "" {
			return err
		}
		for i := range n.Status.Conditions {
			if ready := &n.Status.Conditions[i]; ready.Type == corev1.NodeReady {
				ready.Status, ready.LastTransitionTime = corev1.ConditionUnknown, metav1.Now()
				ready.Reason, ready.Message = "Reinstalled", "the kubelet of the reinstalled machine has not reported yet"
			}
		}
		_, err = c.Typed.CoreV1().Nodes().UpdateStatus(ctx, n, metav1.UpdateOptions{FieldManager: FieldManager})
		return err
	})
	if err != nil && !apierrors.IsNotFound(err) {
		return fmt.Errorf("reset the status of node %s: %w", name, err)
	}
	return nil
}

// NotReadyNodes returns the nodes that are not Ready, each as "name: reason".
func (c *Client) NotReadyNodes(ctx context.Context) (out []string, err error) {
	nodes, err := c.Typed.CoreV1().Nodes().List(ctx, metav1.ListOptions{})
	if err != nil {
		return nil, fmt.Errorf("list nodes: %w", err)
	}
	for _, n := range nodes.Items {
		if why := NotReadyReason(&n); why != "" {
			out = append(out, n.Name+": "+why)
		}
	}
	return out, nil
}

// NotReadyReason returns why the node is not Ready, or "" if it is.
func NotReadyReason(n *corev1.Node) string {
	for _, cond := range n.Status.Conditions {
		if cond.Type == corev1.NodeReady {
			if cond.Status == corev1.ConditionTrue {
				return ""
			}
			return cmp.Or(cond.Message, cond.Reason, "Ready is "+string(cond.Status)) // "" would mean ready
		}
	}
	return "no Ready condition yet"
}

// NodeCondition returns the node's condition of the given type, or the zero value if it has none.
func NodeCondition(n *corev1.Node, which corev1.NodeConditionType) corev1.NodeCondition {
	for _, c := range n.Status.Conditions {
		if c.Type == which {
			return c
		}
	}
	return corev1.NodeCondition{}
}
