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

// settling is how long pods have to be Ready. A kubelet that starts takes some back from those that are only seconds old, until it has
// probed them, and needs a moment to find that it cannot have all of them.
const settling = 5 * time.Second

// PodsReady are the pods on a node that were Ready, apart from those of Jobs, which end.
type PodsReady struct {
	node  string
	pods  map[types.UID]bool
	since time.Time // they are again, for now
}

// PodsReady finds out which pods on the node are Ready.
func (c *Client) PodsReady(ctx context.Context, node string) (*PodsReady, error) {
	pods, err := c.podsOn(ctx, metav1.NamespaceAll, node)
	if err != nil {
		return nil, err
	}
	out := &PodsReady{node: node, pods: map[types.UID]bool{}}
	for _, p := range pods {
		owner := metav1.GetControllerOf(&p)
		out.pods[p.UID] = podutils.IsPodReady(&p) && (owner == nil || owner.Kind != "Job")
	}
	return out, nil
}

// Again is nil when they have been Ready for a while. Those that were deleted are not waited for, nor those that were to end. A pod that a
// kubelet has no room for any more ends, too, and looks as if it had done its work.
func (r *PodsReady) Again(ctx context.Context, c *Client) error {
	pods, err := c.podsOn(ctx, metav1.NamespaceAll, r.node)
	if err != nil {
		return err
	}
	var waiting []string
	for _, p := range pods {
		ended := p.Status.Phase == corev1.PodSucceeded && p.Spec.RestartPolicy != corev1.RestartPolicyAlways
		if r.pods[p.UID] && p.DeletionTimestamp == nil && !ended && !podutils.IsPodReady(&p) {
			waiting = append(waiting, fmt.Sprintf("pod %s/%s was Ready before: %s", p.Namespace, p.Name, cmp.Or(podTrouble(&p), strings.TrimSpace(p.Status.Reason+" "+p.Status.Message), "it has ended")))
		}
	}
	if len(waiting) > 0 {
		r.since = time.Time{}
		slices.Sort(waiting)
		return errors.New(few(waiting))
	}
	if r.since.IsZero() {
		r.since = time.Now()
	}
	if time.Since(r.since) < settling {
		return fmt.Errorf("they are, for less than %s", settling)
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
