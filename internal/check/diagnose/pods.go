package diagnose

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// checkPods leaves out pods that have ended. It leaves out static pods, too, if their machine has told of them.
func checkPods(e *Evidence) []*finding {
	return followAll(e, e.Pods.Items, func(e *Evidence, p *corev1.Pod) []step {
		_, static := p.Annotations[corev1.MirrorPodAnnotationKey]
		if ended(p) && p.DeletionTimestamp == nil || static && slices.ContainsFunc(e.Machines, func(m Machine) bool { return m.Name == p.Spec.NodeName }) {
			return nil
		}
		return podSteps(e, p)
	})
}

// podCase is one pod under examination.
type podCase struct {
	e *Evidence
	*corev1.Pod
}

func podSteps(e *Evidence, pod *corev1.Pod) []step {
	p := podCase{e, pod}
	if pod.DeletionTimestamp != nil || ended(pod) {
		return []step{{"it has ended well", p.end}}
	}
	return []step{
		{"it has a node", p.placement}, {"its volumes and network are set up", p.sandbox}, {"its images are there", p.images},
		{"its containers start", p.start}, {"they keep running", p.crash}, {"it is ready", p.ready},
	}
}

func (p podCase) fails(format string, args ...any) *finding {
	return failure(workloadOf(p.Pod), "pod %s %s", id(p), fmt.Sprintf(format, args...)).
		maybeFrom(configOf(p)...).fix("kubectl -n %s describe pod %s", p.Namespace, p.Name)
}

func (p podCase) end() *finding {
	if p.DeletionTimestamp != nil { // which is the end of its grace period
		return p.fails("stays Terminating").since(p.DeletionTimestamp.Time).maybeFrom(readiness.of(p.Spec.NodeName)).
			seen(labelled("its finalizers", strings.Join(p.Finalizers, ", ")), labelled("its node", p.Spec.NodeName), p.e.lastWarning(p, "FailedKillPod"))
	}
	if p.Status.Phase != corev1.PodFailed {
		return nil
	}
	f := p.fails("has failed").seen(labelled(p.Status.Reason, p.Status.Message))
	for _, c := range containers(p.Pod) {
		f.seen(lastExit(c))
	}
	return f
}

func (p podCase) sandbox() *finding {
	if p.Status.Phase != corev1.PodPending || p.Status.PodIP != "" && !p.Spec.HostNetwork || condition(p.Pod, corev1.PodReadyToStartContainers).Status == corev1.ConditionTrue {
		return nil
	}
	on, scheduled := p.Spec.NodeName, cmp.Or(condition(p.Pod, corev1.PodScheduled).LastTransitionTime, p.CreationTimestamp).Time
	if why := p.e.lastWarning(p, "FailedMount", "FailedAttachVolume"); why != "" {
		return p.fails("cannot mount a volume").seen(why).since(scheduled).maybeFrom(claimsOf(p.Pod)...).maybeFrom(readiness.of(on))
	}
	why := p.e.lastWarning(p, "FailedCreatePodSandBox", "NetworkNotReady", "Failed", "FailedCreatePodContainer")
	if why == "" { // it may be pulling a large image
		scheduled = scheduled.Add(2 * time.Minute)
	}
	return p.fails("does not start on %s", on).seen(cmp.Or(why, "the kubelet has reported no error")).since(scheduled).maybeFrom(cni.of(on), readiness.of(on))
}

func (p podCase) images() *finding {
	for _, c := range containers(p.Pod) {
		if w := c.State.Waiting; w != nil && strings.Contains(w.Reason, "Image") {
			return p.fails("cannot pull the image %s", c.Image).seen(w.Reason + ": " + w.Message).maybeFrom(containerRuntime.of(p.Spec.NodeName)).
				fix("check the image's name and the registry's login; without a registry: slipway image load FILE")
		}
	}
	return nil
}

func (p podCase) start() *finding {
	for _, c := range containers(p.Pod) {
		if w := c.State.Waiting; w != nil && strings.HasSuffix(w.Reason, "Error") {
			return p.fails("cannot start its container %s", c.Name).seen(w.Reason+": "+w.Message, startHint(p.Pod, c)).maybeFrom(containerRuntime.of(p.Spec.NodeName))
		}
	}
	return nil
}

func (p podCase) crash() *finding {
	for _, c := range containers(p.Pod) {
		last := cmp.Or(c.State.Terminated, c.LastTerminationState.Terminated)
		finished := c.State.Terminated != nil && last.ExitCode == 0 && p.Spec.RestartPolicy != corev1.RestartPolicyAlways
		if last == nil || c.RestartCount == 0 || finished {
			continue
		}
		flaps := c.State.Running != nil && c.RestartCount > 1 && p.e.age(p.e.clusterTime(p.Spec.NodeName, last.StartedAt.Time)) < time.Minute
		if (c.Ready || c.State.Running != nil) && !flaps {
			continue
		}
		f := p.fails("crashes").seen(lastExit(c), startHint(p.Pod, c), p.e.lastWarning(p, "FailedPostStartHook"), p.log(c)).
			fix("kubectl -n %s logs %s -c %s --previous", p.Namespace, p.Name, word(c.Name))
		switch probe := p.e.lastWarning(p, "Unhealthy"); {
		case last.Reason == "OOMKilled":
			f.What = "pod " + id(p) + " runs out of memory"
			return f.fix("raise the memory limit of its container %s", word(c.Name))
		case strings.Contains(probe, "Liveness") || strings.Contains(probe, "Startup"):
			f.seen(probe)
			// A container that the kubelet stops exits cleanly, or dies of SIGKILL or SIGTERM.
			if slices.Contains([]int32{0, 137, 143}, last.ExitCode) {
				f.What = "pod " + id(p) + " is restarted because its startup probe fails"
				if strings.Contains(probe, "Liveness") {
					f.What = "pod " + id(p) + " is restarted because its liveness probe fails"
				}
				f.fix("check the probe's port, path and delays, and the log: %s", f.Remedy)
			}
		}
		return p.needsCluster(f)
	}
	return nil
}

func (p podCase) ready() *finding {
	ready := condition(p.Pod, corev1.PodReady)
	if ready.Status == corev1.ConditionTrue {
		return nil
	}
	from, probe := p.CreationTimestamp.Time, p.e.lastWarning(p, "Unhealthy")
	if !ready.LastTransitionTime.IsZero() {
		from = p.e.clusterTime(p.Spec.NodeName, ready.LastTransitionTime.Time)
	}
	if ready.Reason == "ReadinessGatesNotReady" {
		probe = ready.Message
	}
	if probe == "" || strings.Contains(probe, "Startup") { // it may just be slow to start
		from = from.Add(2 * time.Minute)
	}
	f := p.fails("is not ready").seen(cmp.Or(probe, ready.Message)).since(from)
	if p.Status.Phase == corev1.PodPending { // init containers take as long as they need
		f.Warning = true
	} else if p.Spec.RestartPolicy != corev1.RestartPolicyAlways { // a Job serves nobody
		f.Warning, f.harmless = true, true
	}
	for _, c := range containers(p.Pod) {
		f.seen(p.log(c))
	}
	return p.needsCluster(f).maybeFrom(readiness.of(p.Spec.NodeName))
}

// needsCluster adds what can make a sound program fail.
func (p podCase) needsCluster(f *finding) *finding {
	on := p.Spec.NodeName
	if p.Namespace == metav1.NamespaceSystem {
		f.maybeFrom(wayToAPI.of(on))
	}
	if p.Labels["k8s-app"] == "kube-dns" {
		f.maybeFrom(resolver.of(on))
	}
	if !p.Spec.HostNetwork {
		f.maybeFrom(podNetwork.of(on), paths.of(on))
	}
	return f.maybeFrom(hardware.of(on))
}

func (p podCase) log(c corev1.ContainerStatus) string {
	return labelled("log", p.e.Logs[Container{p.Namespace, p.Name, c.Name}])
}
