// Package lost takes the node of a dead machine out of service, so that its pods move, and brings it back.
// Both slipway and the cloud controller use it.
package lost

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	client "k8s.io/client-go/kubernetes/typed/core/v1"
)

// Taint stands beside Kubernetes' out-of-service taint where Slipway has set that. Its value names the boot of the machine that has ended.
// It is no annotation, because a kubelet could forge that.
const Taint = "slipway.dev/lost"

// shutdown is the value that Kubernetes' documentation gives the out-of-service taint.
const shutdown = "nodeshutdown"

func boot(n *corev1.Node) string {
	return fmt.Sprintf("%.8x", sha256.Sum256([]byte(n.Status.NodeInfo.BootID)))
}

func tainted(n *corev1.Node, key string) bool {
	return slices.ContainsFunc(n.Spec.Taints, func(t corev1.Taint) bool { return t.Key == key })
}

// Is reports whether Declare has taken n out of service.
func Is(n *corev1.Node) bool { return tainted(n, Taint) }

// Rebooted reports whether the machine has started since Declare.
func Rebooted(n *corev1.Node) bool {
	return slices.ContainsFunc(n.Spec.Taints, func(t corev1.Taint) bool { return t.Key == Taint && t.Value != boot(n) })
}

// Ready is the state of that condition. It is Unknown if Kubernetes has stopped hearing from the kubelet.
func Ready(n *corev1.Node) corev1.ConditionStatus {
	for _, c := range n.Status.Conditions {
		if c.Type == corev1.NodeReady {
			return c.Status
		}
	}
	return corev1.ConditionUnknown
}

// Declare takes n out of service, and deletes its pods without grace. It returns them as "namespace/name".
// The caller must know that the machine is off. It fails with a conflict if n has changed since it was read. Idempotent.
func Declare(ctx context.Context, api client.CoreV1Interface, n *corev1.Node) (deleted []string, err error) {
	n = n.DeepCopy()
	if Is(n) || !tainted(n, corev1.TaintNodeOutOfService) { // or else the taint is somebody else's to remove
		n.Spec.Taints = append(others(n),
			corev1.Taint{Key: corev1.TaintNodeOutOfService, Value: shutdown, Effect: corev1.TaintEffectNoExecute, TimeAdded: new(metav1.Now())},
			corev1.Taint{Key: Taint, Value: boot(n), Effect: corev1.TaintEffectNoSchedule})
	}
	if _, err := api.Nodes().Update(ctx, n, metav1.UpdateOptions{}); err != nil {
		return nil, fmt.Errorf("taint node %s: %w", n.Name, err)
	}
	pods, err := leaving(ctx, api, n.Name)
	for _, p := range pods {
		// With the UID, since a StatefulSet's next pod has the same name.
		now := metav1.DeleteOptions{GracePeriodSeconds: new(int64(0)), Preconditions: metav1.NewUIDPreconditions(string(p.UID))}
		if failed := api.Pods(p.Namespace).Delete(ctx, p.Name, now); failed != nil && !apierrors.IsNotFound(failed) && !apierrors.IsConflict(failed) {
			err = errors.Join(err, fmt.Errorf("delete pod %s/%s: %w", p.Namespace, p.Name, failed))
			continue
		}
		deleted = append(deleted, p.Namespace+"/"+p.Name)
	}
	return deleted, err
}

// Recover brings n back into service if it is Ready and runs none of the pods that moved. That is so if its machine has started again, and the
// API has none of them left for it. It reports whether it did.
func Recover(ctx context.Context, api client.CoreV1Interface, n *corev1.Node) (bool, error) {
	if !Rebooted(n) || Ready(n) != corev1.ConditionTrue {
		return false, nil
	}
	if pods, err := leaving(ctx, api, n.Name); err != nil || slices.ContainsFunc(pods, mayRun) {
		return false, err
	}
	n = n.DeepCopy()
	n.Spec.Taints = others(n)
	_, err := api.Nodes().Update(ctx, n, metav1.UpdateOptions{})
	return err == nil, err
}

// mayRun is false for a pod that has ended, and that only a finalizer keeps.
func mayRun(p corev1.Pod) bool {
	return p.Status.Phase != corev1.PodFailed && p.Status.Phase != corev1.PodSucceeded
}

// others are n's taints without those of Declare.
func others(n *corev1.Node) []corev1.Taint {
	return slices.DeleteFunc(slices.Clone(n.Spec.Taints), func(t corev1.Taint) bool { return t.Key == Taint || t.Key == corev1.TaintNodeOutOfService })
}

// leaving lists the pods that must leave a node that is out of service.
func leaving(ctx context.Context, api client.CoreV1Interface, node string) ([]corev1.Pod, error) {
	pods, err := api.Pods("").List(ctx, metav1.ListOptions{FieldSelector: "spec.nodeName=" + node})
	if err != nil {
		return nil, fmt.Errorf("list the pods of %s: %w", node, err)
	}
	return slices.DeleteFunc(pods.Items, func(p corev1.Pod) bool {
		_, static := p.Annotations[corev1.MirrorPodAnnotationKey]
		return p.Spec.NodeName != node || static || slices.ContainsFunc(p.Spec.Tolerations, stays)
	}), nil
}

// stays reports whether t tolerates the out-of-service taint. Upstream's method for this differs between the supported versions.
func stays(t corev1.Toleration) bool {
	return (t.Key == "" || t.Key == corev1.TaintNodeOutOfService) && (t.Effect == "" || t.Effect == corev1.TaintEffectNoExecute) &&
		(t.Operator == corev1.TolerationOpExists || t.Value == shutdown)
}
