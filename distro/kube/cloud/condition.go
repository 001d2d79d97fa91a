package cloud

import (
	"context"
	"encoding/json"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/slipway/slipway/distro/kube/bmc"
)

// report shows on the Node what is known of its BMC, for slipway status and kubectl describe. It writes only when that changes.
func (c *machineLoss) report(ctx context.Context, n *corev1.Node) error {
	m, have := c.machines[n.Name], reported(n)
	if m == nil && have.Type != "" {
		return c.patchCondition(ctx, n, map[string]string{"type": bmc.Condition, "$patch": "delete"})
	}
	if m == nil || m.last.at.IsZero() {
		return nil
	}
	want := m.condition()
	if want.Status == have.Status && want.Reason == have.Reason && want.Message == have.Message {
		return nil
	}
	want.LastHeartbeatTime, want.LastTransitionTime = metav1.NewTime(m.last.at), have.LastTransitionTime
	if want.Status != have.Status {
		want.LastTransitionTime = want.LastHeartbeatTime
	}
	return c.patchCondition(ctx, n, want)
}

func (m *machine) condition() corev1.NodeCondition {
	if m.last.err != nil {
		return corev1.NodeCondition{Type: bmc.Condition, Status: corev1.ConditionTrue, Reason: string(m.problem()), Message: m.last.err.Error()}
	}
	message := "the machine's power is " + strings.ToLower(string(m.last.Power))
	if m.loss.spared != "" {
		message += ", and it is not fenced: " + m.loss.spared
	}
	return corev1.NodeCondition{Type: bmc.Condition, Status: corev1.ConditionFalse, Reason: string(m.last.Power), Message: message}
}

func (c *machineLoss) patchCondition(ctx context.Context, n *corev1.Node, condition any) error {
	patch, err := json.Marshal(map[string]any{"status": map[string]any{"conditions": []any{condition}}})
	if err == nil {
		_, err = c.client.CoreV1().Nodes().PatchStatus(ctx, n.Name, patch)
	}
	return err
}

// reported is the condition as n has it; the zero value if it has none. Its kubelet can write it, too.
func reported(n *corev1.Node) (c corev1.NodeCondition) {
	if i := slices.IndexFunc(n.Status.Conditions, func(c corev1.NodeCondition) bool { return c.Type == bmc.Condition }); i >= 0 {
		c = n.Status.Conditions[i]
	}
	return c
}
