package diagnose

import (
	"cmp"
	"fmt"
	"path"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/base/sanitize"
	"github.com/slipway/slipway/internal/base/shellquote"
	"github.com/slipway/slipway/internal/client/kube"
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
		maybeFrom(configOf(p)...).fix("`kubectl -n %s describe pod %s`", p.Namespace, p.Name)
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
				fix("check the image's name and the registry's login; without a registry: `slipway image load FILE`")
		}
	}
	return nil
}

func (p podCase) start() *finding {
	for _, c := range containers(p.Pod) {
		if w := c.State.Waiting; w != nil && strings.HasSuffix(w.Reason, "Error") {
			f := p.fails("cannot start its container %s", c.Name).seen(w.Reason+": "+w.Message, startHint(p.Pod, c))
			if strings.Contains(w.Message, "is not a shared") { // containerd's words about the propagation of a mount
				f.maybeFrom(cni.of(p.Spec.NodeName))
			}
			return f.maybeFrom(containerRuntime.of(p.Spec.NodeName))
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
			fix("`kubectl -n %s logs %s -c %s --previous`", p.Namespace, p.Name, shellquote.Name(c.Name))
		switch probe := p.e.lastWarning(p, "Unhealthy"); {
		case last.Reason == "OOMKilled":
			f.What = "pod " + id(p) + " runs out of memory"
			return f.fix("raise the memory limit of its container %s", shellquote.Name(c.Name))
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
		f.fix("lower its requests, or add a node; `kubectl describe nodes` shows what is free")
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

const enforceLabel = "pod-security.kubernetes.io/enforce"

// UnlabelledNamespaces returns the namespaces without a Pod Security label, to which the cluster's default level
// applies. It leaves out "kube-*" and terminating namespaces.
func UnlabelledNamespaces(e *Evidence) (names []string) {
	for _, n := range e.Namespaces.Items {
		if n.Labels[enforceLabel] == "" && !strings.HasPrefix(n.Name, "kube-") && n.Status.Phase != corev1.NamespaceTerminating {
			names = append(names, n.Name)
		}
	}
	return names
}

// checkPodSecurity warns if the cluster enforces no level by default.
func checkPodSecurity(e *Evidence) []*finding {
	if !e.AcceptsHostPath {
		return nil
	}
	return []*finding{advice(remark.of(""), "no Pod Security level is enforced, so a user who may create a pod can read the cluster's keys").
		seen("namespaces without a level: "+strings.Join(sanitize.Lines(UnlabelledNamespaces(e), 10), ", ")).
		fix(`write pod_security { enforce = "baseline" } in the cluster file; a namespace opts out with the label %s=privileged`, enforceLabel)}
}
