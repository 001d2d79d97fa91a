package kube

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/kubectl/pkg/util/podutils"
	"k8s.io/utils/ptr"

	"github.com/slipway/slipway/internal/base/sanitize"
)

// ErrNoTrial means that a [TrialPod] cannot tell anything about its node: admission refuses the pod, or workloads
// fill the node.
var ErrNoTrial = errors.New("no pod could be tried")

// TrialPod is a short-lived pod in kube-system, which shows that a node can start new pods.
type TrialPod struct {
	Node    string
	Image   string // the node must have it
	name    string // "" until the pod is created
	started bool
}

// CheckStarted creates the pod at its first call, and returns nil once the pod has run. The caller must call
// [TrialPod.Delete]. A pod that is left behind ends by itself after ten minutes.
func (t *TrialPod) CheckStarted(ctx context.Context, c *Client) error {
	if t.started {
		return nil
	}
	if t.name == "" {
		if err := t.create(ctx, c); err != nil {
			return err
		}
	}
	p, err := c.Typed.CoreV1().Pods(metav1.NamespaceSystem).Get(ctx, t.name, metav1.GetOptions{})
	switch {
	case err != nil:
		return err
	case p.Status.Reason == "OutOfpods":
		return t.explainFull(ctx, c)
	case !podutils.IsPodReady(p):
		return fmt.Errorf("pod %s/%s does not run: %s", p.Namespace, p.Name, cmp.Or(t.lastWarning(ctx, c), podNotReadyReason(p), p.Status.Message))
	}
	t.started = true
	return nil
}

// explainFull returns [ErrNoTrial] if workloads fill the node. A node that is full without any is at fault.
func (t *TrialPod) explainFull(ctx context.Context, c *Client) error {
	pods, err := c.podsOn(ctx, metav1.NamespaceAll, t.Node)
	if err != nil {
		return err
	}
	for _, p := range pods {
		owner := metav1.GetControllerOf(&p)
		if p.Status.Phase == corev1.PodRunning && (owner == nil || owner.Kind != "DaemonSet" && owner.Kind != "Node") {
			return fmt.Errorf("%w: the node is full", ErrNoTrial)
		}
	}
	return errors.New("its static pods and DaemonSets fill it: max_pods leaves no room for another pod")
}

func (t *TrialPod) create(ctx context.Context, c *Client) error {
	n, err := c.Typed.CoreV1().Nodes().Get(ctx, t.Node, metav1.GetOptions{})
	if err != nil {
		return err
	}
	p, err := c.Typed.CoreV1().Pods(metav1.NamespaceSystem).Create(ctx, &corev1.Pod{
		ObjectMeta: metav1.ObjectMeta{
			GenerateName: "slipway-trial-",
			// With a controller, it blocks no drain.
			OwnerReferences: []metav1.OwnerReference{{APIVersion: "v1", Kind: "Node", Name: n.Name, UID: n.UID, Controller: ptr.To(true)}},
		},
		Spec: corev1.PodSpec{
			NodeName: n.Name, Tolerations: []corev1.Toleration{{Operator: corev1.TolerationOpExists}},
			ActiveDeadlineSeconds: ptr.To(int64(600)), AutomountServiceAccountToken: ptr.To(false),
			Containers: []corev1.Container{{Name: "trial", Image: t.Image, ImagePullPolicy: corev1.PullNever}},
		},
	}, metav1.CreateOptions{})
	if apierrors.IsForbidden(err) || apierrors.IsInvalid(err) || apierrors.IsBadRequest(err) || apierrors.IsInternalError(err) {
		return fmt.Errorf("%w: %w", ErrNoTrial, err)
	}
	if err == nil {
		t.name = p.Name
	}
	return err
}

// lastWarning returns the message of a warning event about the pod, or "" if none can be read. Only events say why a
// sandbox does not start.
func (t *TrialPod) lastWarning(ctx context.Context, c *Client) string {
	events, err := c.Typed.CoreV1().Events(metav1.NamespaceSystem).List(ctx,
		metav1.ListOptions{FieldSelector: "type=Warning,involvedObject.name=" + t.name})
	if err != nil || len(events.Items) == 0 {
		return ""
	}
	return sanitize.Line(events.Items[len(events.Items)-1].Message)
}

// Delete deletes the pod, if it was created.
func (t *TrialPod) Delete(ctx context.Context, c *Client) error {
	if t.name == "" {
		return nil
	}
	err := c.Typed.CoreV1().Pods(metav1.NamespaceSystem).Delete(ctx, t.name, metav1.DeleteOptions{GracePeriodSeconds: ptr.To(int64(0))})
	if apierrors.IsNotFound(err) {
		return nil
	}
	return err
}
