package kube

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/kubectl/pkg/util/podutils"
)

// minReadyTime is how long pods must stay Ready. A restarted kubelet marks young pods as not ready until it has probed
// them, and needs a moment to reject those that no longer fit.
const minReadyTime = 5 * time.Second

// ReadyPods records which pods on a node were Ready before a change, so that [ReadyPods.Again] can check that they
// recover. It omits the pods of Jobs.
type ReadyPods struct {
	node  string
	pods  map[types.UID]bool
	since time.Time // since when all are Ready again; zero if they are not
}

// RecordReadyPods records which pods on the node are Ready now.
func (c *Client) RecordReadyPods(ctx context.Context, node string) (*ReadyPods, error) {
	pods, err := c.podsOn(ctx, metav1.NamespaceAll, node)
	if err != nil {
		return nil, err
	}
	out := &ReadyPods{node: node, pods: map[types.UID]bool{}}
	for _, p := range pods {
		owner := metav1.GetControllerOf(&p)
		out.pods[p.UID] = podutils.IsPodReady(&p) && (owner == nil || owner.Kind != "Job")
	}
	return out, nil
}

// CheckRecovered returns nil once the recorded pods have been Ready for five seconds of repeated calls. It ignores pods that
// were deleted, or that completed and are not meant to restart.
func (r *ReadyPods) CheckRecovered(ctx context.Context, c *Client) error {
	pods, err := c.podsOn(ctx, metav1.NamespaceAll, r.node)
	if err != nil {
		return err
	}
	var waiting []string
	for _, p := range pods {
		ended := p.Status.Phase == corev1.PodSucceeded && p.Spec.RestartPolicy != corev1.RestartPolicyAlways
		if r.pods[p.UID] && p.DeletionTimestamp == nil && !ended && !podutils.IsPodReady(&p) {
			waiting = append(waiting, fmt.Sprintf("pod %s/%s was Ready before: %s", p.Namespace, p.Name, cmp.Or(podNotReadyReason(&p), strings.TrimSpace(p.Status.Reason+" "+p.Status.Message), "it has ended")))
		}
	}
	if len(waiting) > 0 {
		r.since = time.Time{}
		slices.Sort(waiting)
		return errors.New(summarize(waiting))
	}
	if r.since.IsZero() {
		r.since = time.Now()
	}
	if time.Since(r.since) < minReadyTime {
		return fmt.Errorf("they are, for less than %s", minReadyTime)
	}
	return nil
}

// podsOn are the pods on the node, of one namespace or of metav1.NamespaceAll.
func (c *Client) podsOn(ctx context.Context, namespace, node string) ([]corev1.Pod, error) {
	pods, err := c.Typed.CoreV1().Pods(namespace).List(ctx, metav1.ListOptions{FieldSelector: "spec.nodeName=" + node})
	if err != nil {
		return nil, err
	}
	return pods.Items, nil
}

// Pressures returns the conditions of the node that make its kubelet evict pods, such as MemoryPressure.
func (c *Client) Pressures(ctx context.Context, node string) (pressures []string, err error) {
	n, err := c.Typed.CoreV1().Nodes().Get(ctx, node, metav1.GetOptions{})
	if err != nil {
		return nil, err
	}
	for _, condition := range n.Status.Conditions {
		switch condition.Type {
		case corev1.NodeMemoryPressure, corev1.NodeDiskPressure, corev1.NodePIDPressure:
			if condition.Status == corev1.ConditionTrue {
				pressures = append(pressures, string(condition.Type))
			}
		}
	}
	return pressures, nil
}
