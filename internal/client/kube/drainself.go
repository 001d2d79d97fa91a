package kube

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/wait"
)

// evictionRetryInterval is the wait before a refused eviction is tried again, as in kubectl drain.
const evictionRetryInterval = 5 * time.Second

// DrainSelf is like [Client.Drain], but needs only the permissions of the node's own kubelet. The node must be cordoned
// already. DaemonSet pods and static pods stay. Every second it calls progress with the pods that are left.
// https://kubernetes.io/docs/reference/access-authn-authz/node/
func (c *Client) DrainSelf(ctx context.Context, name string, timeout time.Duration, progress func(left []string)) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	var left []string
	var last error
	refused := map[types.UID]error{} // why, as the API said it
	next := map[types.UID]time.Time{}
	err := wait.PollUntilContextCancel(ctx, time.Second, true, func(ctx context.Context) (bool, error) {
		var pods []corev1.Pod
		if pods, last = c.podsToEvict(ctx, name); last != nil {
			return false, nil // the API may be away for a moment: the time limit ends that
		}
		left = left[:0]
		for _, p := range pods {
			if p.DeletionTimestamp == nil && time.Now().After(next[p.UID]) {
				refused[p.UID], next[p.UID] = c.evict(ctx, &p), time.Now().Add(evictionRetryInterval)
			}
			what := p.Namespace + "/" + p.Name
			if why := refused[p.UID]; why != nil {
				what += " (" + why.Error() + ")"
			}
			left = append(left, what)
		}
		if len(left) > 0 {
			progress(slices.Clone(left))
		}
		return len(left) == 0, nil
	})
	switch {
	case err == nil:
		return nil
	case len(left) > 0:
		return fmt.Errorf("drain %s: after %s there are still %s", name, timeout, summarize(left))
	case last != nil:
		return fmt.Errorf("drain %s: %w", name, last)
	}
	return fmt.Errorf("drain %s: %w", name, err)
}

// podsToEvict returns the pods on the node that a drain removes.
func (c *Client) podsToEvict(ctx context.Context, name string) ([]corev1.Pod, error) {
	pods, err := c.podsOn(ctx, metav1.NamespaceAll, name)
	if err != nil {
		return nil, fmt.Errorf("list the pods of %s: %w", name, err)
	}
	return slices.DeleteFunc(pods, func(p corev1.Pod) bool { return SurvivesDrain(&p) }), nil
}

// SurvivesDrain reports whether a drain leaves the pod where it is.
func SurvivesDrain(p *corev1.Pod) bool {
	if _, mirror := p.Annotations[corev1.MirrorPodAnnotationKey]; mirror {
		return true
	}
	if p.Status.Phase == corev1.PodSucceeded || p.Status.Phase == corev1.PodFailed {
		return false
	}
	owner := metav1.GetControllerOf(p)
	return owner != nil && owner.Kind == "DaemonSet"
}

func (c *Client) evict(ctx context.Context, p *corev1.Pod) error {
	err := c.Typed.PolicyV1().Evictions(p.Namespace).Evict(ctx, &policyv1.Eviction{
		ObjectMeta:    metav1.ObjectMeta{Name: p.Name, Namespace: p.Namespace},
		DeleteOptions: &metav1.DeleteOptions{Preconditions: &metav1.Preconditions{UID: &p.UID}},
	})
	switch {
	case apierrors.IsNotFound(err) || apierrors.IsConflict(err): // gone, or another of its name by now
		return nil
	case apierrors.IsTooManyRequests(err):
		return fmt.Errorf("a disruption budget keeps it: %s", strings.TrimSuffix(err.Error(), "."))
	}
	return err
}
