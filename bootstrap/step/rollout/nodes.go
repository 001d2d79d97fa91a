package rollout

import (
	"context"
	"fmt"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/step/workload"
	"github.com/slipway/slipway/internal/client/kube"
)

// Nodes is what the API says about the nodes of a fleet before a rollout. Each field has names. The zero value stands
// for a cluster whose API does not answer.
type Nodes struct {
	Ready        []string
	OtherVersion []string // their kubelets do not have the declared version
	Cordoned     []string // by Slipway, in an earlier run
	Unfinished   []string // their batch has not passed its gate: see [workload.Unfinished]
}

// ObserveNodes reads the Nodes of f.Machines. It needs an API server.
func ObserveNodes(ctx context.Context, f *fleet.Fleet) (nodes Nodes, err error) {
	client, err := f.AnyAPI(ctx)
	if err != nil {
		return nodes, err
	}
	list, err := client.Typed.CoreV1().Nodes().List(ctx, metav1.ListOptions{})
	if err != nil {
		return nodes, fmt.Errorf("list nodes: %w", err)
	}
	names := fleet.Names(f.Machines)
	for _, n := range list.Items {
		if !slices.Contains(names, n.Name) {
			continue
		}
		if kube.NotReadyReason(&n) == "" {
			nodes.Ready = append(nodes.Ready, n.Name)
		}
		if v := n.Status.NodeInfo.KubeletVersion; v != "" && v != "v"+f.Cluster.Kubernetes {
			nodes.OtherVersion = append(nodes.OtherVersion, n.Name)
		}
		if kube.IsCordonedBySlipway(&n) {
			nodes.Cordoned = append(nodes.Cordoned, n.Name)
		}
	}
	nodes.Unfinished, err = workload.Unfinished(ctx, f)
	return nodes, err
}

// NeedFinish reports whether an earlier run has left something for [Rollout.Finish] to do.
func (n Nodes) NeedFinish() bool { return len(n.Cordoned)+len(n.Unfinished) > 0 }

// partition splits machines into those that names has, and the others.
func partition(machines []*fleet.Machine, names []string) (named, others []*fleet.Machine) {
	for _, m := range machines {
		if slices.Contains(names, m.Node.Name) {
			named = append(named, m)
		} else {
			others = append(others, m)
		}
	}
	return named, others
}
