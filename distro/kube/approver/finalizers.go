package approver

import (
	"context"
	"fmt"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/klog/v2"
)

// A pod may put a finalizer on its own Node. Nobody removes it if that machine is dead or hostile. The deleted Node
// would then stay, and the tokens of its pods would stay valid.
const (
	// finalizerTime is how long a deleted Node keeps its finalizers.
	finalizerTime = time.Minute
	// keepFinalizersLabel exempts a Node, for controllers that need longer. No token on a worker can set such a label.
	keepFinalizersLabel = "node-restriction.kubernetes.io/keep-finalizers"
)

// finalizeNodes removes the finalizers of the Nodes that have been deleted for [finalizerTime].
func (a *approver) finalizeNodes(ctx context.Context) {
	nodes, err := a.nodes.List(labels.Everything())
	if err != nil {
		klog.ErrorS(err, "Failed to list the Nodes")
	}
	for _, n := range nodes {
		if !isOverdue(n) {
			continue
		}
		// The right to the status is enough for this, and cannot change taints.
		patch := fmt.Appendf(nil, `{"metadata": {"uid": %q, "finalizers": null}}`, n.UID)
		_, err := a.client.CoreV1().Nodes().Patch(ctx, n.Name, types.MergePatchType, patch, metav1.PatchOptions{}, "status")
		if err == nil {
			klog.InfoS("Removed the finalizers of a deleted Node", "node", n.Name, "finalizers", n.Finalizers)
		} else if !apierrors.IsNotFound(err) {
			klog.ErrorS(err, "Failed to remove the finalizers of a deleted Node", "node", n.Name)
		}
	}
}

func isOverdue(n *corev1.Node) bool {
	if n.DeletionTimestamp == nil || metav1.HasLabel(n.ObjectMeta, keepFinalizersLabel) {
		return false
	}
	return time.Since(n.DeletionTimestamp.Time) >= finalizerTime
}
