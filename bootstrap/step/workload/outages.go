package workload

import (
	"context"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/internal/base/sanitize"
	"github.com/slipway/slipway/internal/client/kube"
)

// mostOutages is how many sentences of [Outages] a plan shows.
const mostOutages = 100

// Outages returns sentences about the workloads that will suffer when batches are drained one after the other: those
// with all their Ready pods in one batch, pods that a local volume ties to a node, and disruption budgets that block a
// drain. It leaves out DaemonSets, and the outages of the cluster's add-ons. It changes nothing, and needs an
// administrator's API unless batches is empty.
func Outages(ctx context.Context, f *fleet.Fleet, batches [][]string) ([]string, error) {
	if len(batches) == 0 {
		return nil, nil
	}
	client, err := f.AnyAPI(ctx)
	if err != nil {
		return nil, err
	}
	return findOutages(ctx, client, batches, fleet.SkipDisconnected(f))
}

func findOutages(ctx context.Context, client *kube.Client, batches [][]string, skipped []string) ([]string, error) {
	batchOf := map[string][]string{}
	for _, batch := range batches {
		for _, name := range batch {
			batchOf[name] = batch
		}
	}
	list, err := client.Typed.PolicyV1().PodDisruptionBudgets(metav1.NamespaceAll).List(ctx, metav1.ListOptions{})
	if err != nil {
		return nil, fmt.Errorf("list disruption budgets: %w", err)
	}
	budgets := slices.DeleteFunc(list.Items, func(b policyv1.PodDisruptionBudget) bool {
		return b.Status.DisruptionsAllowed > 0
	})
	nodesOf := map[workload][]string{} // the node of each Ready pod
	var evicted []corev1.Pod           // with only what LocalVolumePods reads
	var blocked, outages []string
	err = eachPod(ctx, client, metav1.NamespaceAll, metav1.ListOptions{}, func(p *corev1.Pod) {
		if !isReady(p) || kube.SurvivesDrain(p) || slices.Contains(skipped, p.Spec.NodeName) {
			return
		}
		if w, ok := ownerOf(p); ok {
			nodesOf[w] = append(nodesOf[w], p.Spec.NodeName)
		}
		// The budget of CoreDNS counts a pod on a skipped worker, which an upgrade replaces before its first drain.
		if batchOf[p.Spec.NodeName] == nil || isAddon(p) && len(skipped) > 0 {
			return
		}
		evicted = append(evicted, corev1.Pod{
			ObjectMeta: metav1.ObjectMeta{Namespace: p.Namespace, Name: p.Name},
			Spec:       corev1.PodSpec{Volumes: p.Spec.Volumes},
		})
		budgets = slices.DeleteFunc(budgets, func(b policyv1.PodDisruptionBudget) bool {
			if !kube.BudgetCovers(&b, p) {
				return false
			}
			blocked = append(blocked, fmt.Sprintf(
				"PodDisruptionBudget %s/%s blocks the drain of %s: it wants %d healthy pods, and has %d. "+
					"Unless an operator frees the pod after the cordon, the run stops there",
				b.Namespace, b.Name, p.Spec.NodeName, b.Status.DesiredHealthy, b.Status.CurrentHealthy))
			return true
		})
	})
	if err != nil {
		return nil, fmt.Errorf("list pods: %w", err)
	}
	for w, nodes := range nodesOf {
		batch := batchOf[nodes[0]]
		switch {
		case slices.ContainsFunc(nodes, func(name string) bool { return !slices.Contains(batch, name) }):
		case len(nodes) == 1:
			outages = append(outages, fmt.Sprintf("%s will have an outage: its only Ready pod is on %s", w, nodes[0]))
		default:
			outages = append(outages, fmt.Sprintf(
				"%s may have an outage: all its %d Ready pods are drained at once, from %s",
				w, len(nodes), fleet.JoinWithAnd(slices.Compact(slices.Sorted(slices.Values(nodes))))))
		}
	}
	slices.Sort(outages)
	tied, err := describeTied(ctx, client, evicted)
	if err != nil {
		return nil, err
	}
	all := slices.Concat(blocked, outages, tied)
	shown := sanitize.Lines(all, mostOutages)
	if more := len(all) - len(shown); more > 0 {
		shown = append(shown, fmt.Sprintf("%d more warnings about workloads are left out", more))
	}
	return shown, nil
}

// describeTied returns a sentence for each of pods that a local volume ties to its node.
func describeTied(ctx context.Context, client *kube.Client, pods []corev1.Pod) (sentences []string, err error) {
	tied, err := client.LocalVolumePods(ctx, pods)
	for _, p := range tied {
		sentences = append(sentences, fmt.Sprintf(
			"pod %s/%s will be down until %s is back: a local volume ties it there", p.Namespace, p.Name, p.Node))
	}
	return slices.Compact(sentences), err
}
