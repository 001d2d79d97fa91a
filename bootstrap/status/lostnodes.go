package status

import (
	"context"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/components"
	"github.com/slipway/slipway/distro/kube/bmc"
	"github.com/slipway/slipway/distro/kube/lost"
	"github.com/slipway/slipway/internal/base/sanitize"
	"github.com/slipway/slipway/internal/check"
	"github.com/slipway/slipway/internal/check/status"
	"github.com/slipway/slipway/internal/client/kube"
	"github.com/slipway/slipway/internal/config"
)

const cloudLogs = "kubectl -n kube-system logs -l k8s-app=" + components.CloudController

// statusMachineLoss reports what keeps pods from leaving a dead machine, now or when one dies.
func statusMachineLoss(
	ctx context.Context, f *fleet.Fleet, mode mode, client *kube.Client, o *kube.Overview, s *status.Status,
) error {
	down := map[string]bool{}
	for _, n := range o.Nodes.Items {
		for _, p := range []check.Problem{uninitialized(f, &n), uselessBMC(f, mode, &n), outOfService(f, &n)} {
			if p.What != "" {
				p.Topic, p.Node, p.Evidence = check.TopicNode, n.Name, sanitize.Lines(p.Evidence, 1)
				s.Problems = append(s.Problems, p)
			}
		}
		if lost.Is(&n) || lost.Ready(&n) == corev1.ConditionUnknown {
			down[n.Name] = true
		}
	}
	if len(down) == 0 {
		return nil
	}
	tied, err := client.LocalVolumePods(ctx, o.Pods.Items)
	for _, p := range tied {
		if down[p.Node] {
			s.Problems = append(s.Problems, check.Problem{
				Topic: check.TopicNode,
				Node:  p.Node, What: fmt.Sprintf("pod %s/%s cannot move", p.Namespace, p.Name),
				Evidence: []string{"the volume of its claim " + p.Claim + " is on this machine"},
				Remedy:   "bring the machine back; if the data is lost for good, delete the claim and the pod",
			})
		}
	}
	return err
}

func uninitialized(f *fleet.Fleet, n *corev1.Node) check.Problem {
	if !slices.ContainsFunc(n.Spec.Taints, func(t corev1.Taint) bool { return t.Key == components.UninitializedTaint }) {
		return check.Problem{}
	}
	return check.Problem{What: "takes no pods, since no cloud controller has initialised it", Remedy: map[config.Cloud]string{
		config.OwnCloud: cloudLogs, config.ExternalCloud: "look at your cloud-controller-manager",
		config.NoCloud: "kubectl taint node " + n.Name + " " + components.UninitializedTaint + "-",
	}[f.Cluster.Cloud]}
}

// uselessBMC reports what the cloud controller sees. That this computer reaches a BMC would prove nothing.
func uselessBMC(f *fleet.Fleet, mode mode, n *corev1.Node) check.Problem {
	const unknown = "the cluster cannot tell whether its machine is off"
	switch c := kube.NodeCondition(n, bmc.Condition); {
	case f.Cluster.Cloud != config.OwnCloud || fleet.IsCopy(f):
	case c.Status == corev1.ConditionTrue:
		return check.Problem{
			What: unknown, Evidence: []string{c.Message},
			Remedy: bmc.Reason(c.Reason).Remedy() + "; " + mode.repairRemedy("brings changes to the cluster"),
		}
	case c.Type == "" && slices.ContainsFunc(f.Cluster.Nodes, func(d config.Node) bool {
		return d.Name == n.Name && d.BMC != nil
	}):
		return check.Problem{
			What: unknown, Evidence: []string{"it has not asked the BMC yet"},
			Remedy: mode.repairRemedy("brings the bmc block to the cluster") + "; " + cloudLogs,
		}
	}
	return check.Problem{}
}

func outOfService(f *fleet.Fleet, n *corev1.Node) check.Problem {
	power := kube.NodeCondition(n, bmc.Condition)
	switch {
	case lost.Is(n) && power.Reason == string(bmc.Off):
		return check.Problem{
			What:   "is out of service, since its machine is off",
			Remedy: "slipway power on " + n.Name,
		}
	case lost.Is(n) && f.Cluster.Cloud != config.OwnCloud:
		return check.Problem{
			What: "is out of service",
			Remedy: fmt.Sprintf("when the machine has started again: kubectl taint node %s %s- %s-", n.Name,
				corev1.TaintNodeOutOfService, lost.Taint),
		}
	case lost.Rebooted(n):
		return check.Problem{
			What:   "is out of service until it is Ready and its old pods are gone",
			Remedy: "kubectl get pods -A --field-selector spec.nodeName=" + n.Name,
		}
	case lost.Is(n):
		return check.Problem{
			What:   "is out of service until its machine has started again",
			Remedy: "switch the machine on; if it is on, reboot it",
		}
	case lost.Ready(n) != corev1.ConditionUnknown:
		return check.Problem{}
	case power.Status == corev1.ConditionFalse:
		return check.Problem{
			What: "pods of StatefulSets cannot leave it", Evidence: []string{power.Message},
			Remedy: "repair the machine or its network, or: slipway power off " + n.Name,
		}
	}
	return check.Problem{
		What:   "pods of StatefulSets cannot leave it, since its machine may still run them",
		Remedy: "if you know that the machine is off: slipway node lost " + n.Name,
	}
}
