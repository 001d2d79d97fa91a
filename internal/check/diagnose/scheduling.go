package diagnose

import (
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/slipway/slipway/internal/base/layout"
)

func (p podCase) placement() *finding {
	if p.Spec.NodeName != "" {
		return nil
	}
	c := condition(p.Pod, corev1.PodScheduled)
	f := p.fails("is Pending: no node fits").seen(c.Message).since(p.CreationTimestamp.Time).maybeFrom(claimsOf(p.Pod)...)
	switch {
	case len(p.Spec.SchedulingGates) > 0:
		f.Warning, f.harmless, f.What = true, true, "pod "+id(p)+" waits for the scheduling gate "+p.Spec.SchedulingGates[0].Name
	case c.Type == "":
		f.What = "pod " + id(p) + " is Pending: no scheduler has placed it"
		if f.seen("its schedulerName is " + p.Spec.SchedulerName); p.Spec.SchedulerName == corev1.DefaultSchedulerName {
			f.maybeFrom(scheduling.of(""), scheduler.of(anyOne))
		}
	case strings.Contains(c.Message, "Insufficient"):
		for _, container := range p.Spec.Containers {
			asks := container.Resources.Requests
			f.seen(fmt.Sprintf("container %s requests cpu %s and memory %s", container.Name, asks.Cpu(), asks.Memory()))
		}
		f.fix("lower its requests, or add a node; kubectl describe nodes shows what is free")
	default:
		f.seen(labelled("its nodeSelector", labels.Set(p.Spec.NodeSelector).String()))
		for i := range p.e.Nodes.Items {
			n := &p.e.Nodes.Items[i]
			if len(n.Spec.Taints) > 0 && strings.Contains(c.Message, "node(s)") && labels.ValidatedSetSelector(p.Spec.NodeSelector).Matches(labels.Set(n.Labels)) &&
				!slices.ContainsFunc(n.Spec.Taints, func(t corev1.Taint) bool { return t.Key == layout.ControlPlaneRole }) {
				f.maybeFrom(cordon.of(n.Name), pressure.of(n.Name), readiness.of(n.Name))
			}
		}
	}
	return f
}
