package diagnose

import (
	"cmp"
	"fmt"
	"path"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/slipway/slipway/internal/client/kube"
)

// FailingContainers returns the failing containers whose logs the caller should read into [Answers.Logs]. It takes
// one pod of each workload, and puts the explained pod first.
func FailingContainers(e *Evidence, explained Object) (out []Container) {
	seen := map[part]bool{}
	for i := range e.Pods.Items {
		p := &e.Pods.Items[i]
		asked := explained == Object{"pod", p.Namespace, p.Name}
		for _, c := range containers(p) {
			switch failing := !c.Ready && c.ContainerID != "" && !ended(p) && p.DeletionTimestamp == nil; {
			case failing && asked:
				out = slices.Insert(out, 0, Container{p.Namespace, p.Name, c.Name})
			case failing && !seen[workloadOf(p)]:
				seen[workloadOf(p)], out = true, append(out, Container{p.Namespace, p.Name, c.Name})
			}
		}
	}
	return out
}

func ended(p *corev1.Pod) bool {
	return p.Status.Phase == corev1.PodSucceeded || p.Status.Phase == corev1.PodFailed
}

func workloadOf(p *corev1.Pod) part { return workload.of(p.Namespace + "/" + kube.WorkloadName(p)) }

func claimsOf(p *corev1.Pod) (out []part) {
	for _, v := range p.Spec.Volumes {
		if c := v.PersistentVolumeClaim; c != nil {
			out = append(out, claim.of(p.Namespace+"/"+c.ClaimName))
		}
	}
	return out
}

func containers(p *corev1.Pod) []corev1.ContainerStatus {
	return slices.Concat(p.Status.InitContainerStatuses, p.Status.ContainerStatuses)
}

func condition(p *corev1.Pod, which corev1.PodConditionType) corev1.PodCondition {
	for _, c := range p.Status.Conditions {
		if c.Type == which {
			return c
		}
	}
	return corev1.PodCondition{}
}

// lastExit is "" for a container that never ended.
func lastExit(c corev1.ContainerStatus) string {
	last := cmp.Or(c.State.Terminated, c.LastTerminationState.Terminated)
	if last == nil {
		return ""
	}
	text := fmt.Sprintf("container %s ended with exit code %d (%s); restarts: %d", c.Name, last.ExitCode, last.Reason, c.RestartCount)
	if last.Reason == "StartError" { // other messages are the application's own, and may hold anything
		text += "; " + last.Message
	}
	return text
}

// startHint returns what in the spec of a container may keep it from starting, or "". runc's error does not say that.
func startHint(p *corev1.Pod, s corev1.ContainerStatus) string {
	all := slices.Concat(p.Spec.InitContainers, p.Spec.Containers)
	i := slices.IndexFunc(all, func(c corev1.Container) bool { return c.Name == s.Name })
	if i < 0 {
		return ""
	}
	if limit := all[i].Resources.Limits.Memory(); !limit.IsZero() && limit.Value() < 16<<20 {
		return "its memory limit is only " + limit.String() + ", which may be too little to start"
	}
	for _, m := range all[i].VolumeMounts {
		if strings.Contains(lastExit(s), "stat "+path.Clean(m.MountPath)+"/") {
			return fmt.Sprintf("the volume %s is mounted at %s, and hides the image's files there", m.Name, m.MountPath)
		}
	}
	return ""
}
