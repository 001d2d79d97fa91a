package policy

import (
	"cmp"
	"net/netip"
	"slices"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
)

// endpoint is one address of a pod.
type endpoint struct {
	address   netip.Addr
	namespace string
	pod       *corev1.Pod // trimmed; nil for a pod that runs here although the API does not have it
	local     bool
}

// endpoints joins what the API and the container runtime know. For this node's pods the runtime is right: the API learns an address only
// after the pod has started, and keeps it after a reboot has given it to another pod.
func endpoints(node string, pods []*corev1.Pod, attached []*attachment) (out []endpoint) {
	here := map[identity]*corev1.Pod{}
	for _, p := range pods {
		if p.Spec.NodeName == node {
			here[identityOf(p)] = p
		}
	}
	taken, placed := map[netip.Addr]bool{}, map[*corev1.Pod]bool{}
	for _, a := range attached {
		a.pod = cmp.Or(here[a.identity], a.pod) // a pod that was deleted by force runs on for a while
		placed[a.pod] = true
		for _, address := range a.addresses {
			taken[address] = true
			out = append(out, endpoint{address, a.Namespace, a.pod, true})
		}
	}
	for _, p := range pods {
		for _, ip := range p.Status.PodIPs {
			if address, err := netip.ParseAddr(ip.IP); err == nil && address.Zone() == "" && !placed[p] && !taken[address.Unmap()] {
				out = append(out, endpoint{address.Unmap(), p.Namespace, p, p.Spec.NodeName == node})
			}
		}
	}
	return out
}

// identity is how the container runtime names a pod.
type identity struct {
	Namespace, Name string
	UID             types.UID
}

func identityOf(p *corev1.Pod) identity { return identity{p.Namespace, p.Name, p.UID} }

// trimmed keeps only what policies need of a pod, since every node holds all pods. All named ports are in its one container, sorted.
func trimmed(p *corev1.Pod) *corev1.Pod {
	out := &corev1.Pod{
		ObjectMeta: metav1.ObjectMeta{Namespace: p.Namespace, Name: p.Name, UID: p.UID, Labels: p.Labels, ResourceVersion: p.ResourceVersion},
		Spec:       corev1.PodSpec{NodeName: p.Spec.NodeName, Containers: make([]corev1.Container, 1)},
	}
	if static := p.Annotations[corev1.MirrorPodAnnotationKey]; static != "" {
		out.UID = types.UID(static) // the runtime knows the static pod, not its mirror
	}
	keepPorts := func(c corev1.Container) {
		for _, port := range c.Ports {
			if port.Name != "" {
				out.Spec.Containers[0].Ports = append(out.Spec.Containers[0].Ports, port)
			}
		}
	}
	for _, c := range p.Spec.Containers {
		keepPorts(c)
	}
	for _, c := range p.Spec.InitContainers {
		if c.RestartPolicy != nil && *c.RestartPolicy == corev1.ContainerRestartPolicyAlways { // a sidecar
			keepPorts(c)
		}
	}
	slices.SortStableFunc(out.Spec.Containers[0].Ports, byName)
	// The address of a pod that has ended may be another pod's by now.
	if !p.Spec.HostNetwork && p.Status.Phase != corev1.PodSucceeded && p.Status.Phase != corev1.PodFailed {
		out.Status.PodIPs = p.Status.PodIPs
	}
	return out
}
