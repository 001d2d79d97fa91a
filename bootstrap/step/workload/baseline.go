package workload

import (
	"context"
	"fmt"
	"maps"
	"slices"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// baseline is the state of a workload before a batch went down.
type baseline struct {
	workload
	Available int `json:"available"`
	Broken    int `json:"broken,omitempty"` // replicas that were not available
}

// expected returns how many pods must be available, now that the workload wants that many replicas. One that was scaled
// down may have lost healthy pods and kept the broken ones.
func (b baseline) expected(replicas int) int {
	if replicas == unknown {
		return b.Available
	}
	return min(b.Available, replicas-b.Broken)
}

// measure returns the baselines of the workloads that have a pod on the batch's nodes, and the boots of those nodes.
// broken has a phrase for each workload that lacks pods already.
func (c census) measure(ctx context.Context) (baselines []baseline, boots map[string]boot, broken []string, err error) {
	boots = map[string]boot{}
	seen := map[workload]bool{}
	for _, name := range slices.Sorted(maps.Keys(c.nodes)) {
		b := boot{ID: c.nodes[name].Status.NodeInfo.BootID}
		on := metav1.ListOptions{FieldSelector: "spec.nodeName=" + name}
		err := eachPod(ctx, c.client, metav1.NamespaceAll, on, func(p *corev1.Pod) {
			if started := lastStart(p); started.After(b.LastStart) {
				b.LastStart = started
			}
			if w, ok := ownerOf(p); ok && !seen[w] {
				seen[w], baselines = true, append(baselines, baseline{workload: w})
			}
		})
		if err != nil {
			return nil, nil, nil, fmt.Errorf("list the pods of %s: %w", name, err)
		}
		boots[name] = b
	}
	counts, err := c.countAll(ctx, baselines)
	if err != nil {
		return nil, nil, nil, err
	}
	for i, now := range counts {
		b := &baselines[i]
		if b.Available = now.ready; now.replicas != unknown {
			b.Available = min(now.ready, now.replicas) // the others are a surge
			b.Broken = now.replicas - b.Available
		}
		// What a DaemonSet has yet to create may be for other nodes.
		if now.why != "" && (b.Broken > 0 || now.replicas == unknown) || b.Broken > 0 && !b.is("DaemonSet") {
			broken = append(broken, describe(b.workload, b.Available, b.Available+max(1, b.Broken), now.why))
		}
	}
	return slices.DeleteFunc(baselines, func(b baseline) bool { return b.Available == 0 }), boots, broken, nil
}

// findShort returns those of baselines that have fewer available pods than they should, and a phrase for each.
func (c census) findShort(ctx context.Context, baselines []baseline) (short []baseline, phrases []string, err error) {
	counts, err := c.countAll(ctx, baselines)
	if err != nil {
		return nil, nil, err
	}
	for i, b := range baselines {
		if now, want := counts[i], b.expected(counts[i].replicas); now.available < want {
			short, phrases = append(short, b), append(phrases, describe(b.workload, now.available, want, now.why))
		}
	}
	return short, phrases, nil
}

func describe(w workload, has, want int, why string) string {
	text := fmt.Sprintf("%s has %d of %d pods available", w, has, want)
	if why != "" {
		text += " (" + why + ")"
	}
	return text
}
