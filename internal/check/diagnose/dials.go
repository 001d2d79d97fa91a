package diagnose

import (
	"fmt"
	"net"
	"slices"

	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	"k8s.io/utils/ptr"

	"github.com/slipway/slipway/internal/client/kube"
	"github.com/slipway/slipway/internal/config"
)

// mostDialled is how many pods of an explained Service are tried, and from how many nodes.
const mostDialled = 5

// DialsToTry returns the TCP connections that the caller should try, and record in [Answers.Dials]. For the explained
// Service, these go to its cluster IP and its pods. For other Services they go only to target ports that the pod
// does not declare, because some servers penalize a client for an empty connection.
func DialsToTry(e *Evidence, explained Object) (out []Dial) {
	for i := range e.Services.Items {
		s := newServiceCase(e, &e.Services.Items[i])
		asked := explained == Object{"service", s.Namespace, s.Name}
		for _, port := range s.Spec.Ports {
			for j, p := range s.ready[:min(mostDialled, len(s.ready))] {
				target := kube.PodPort(p, port.TargetPort)
				switch {
				case port.Protocol != corev1.ProtocolTCP || target == 0 || p.Status.PodIP == "":
				case asked:
					out = slices.Insert(out, 0, dialPod(p, port))
				case (j == 0 || workloadOf(p) != workloadOf(s.ready[j-1])) && s.Spec.ClusterIP != corev1.ClusterIPNone && !slices.Contains(declaredPorts(p), target):
					out = append(out, dialPod(p, port))
				}
			}
		}
		if asked {
			out = append(s.clusterIPDials(), out...)
		}
	}
	return out
}

// dialPod returns a connection to p from its own node, which no NetworkPolicy blocks.
func dialPod(p *corev1.Pod, port corev1.ServicePort) Dial {
	return Dial{p.Spec.NodeName, net.JoinHostPort(p.Status.PodIP, fmt.Sprint(kube.PodPort(p, port.TargetPort)))}
}

func declaredPorts(p *corev1.Pod) (ports []int32) {
	for _, c := range p.Spec.Containers {
		for _, port := range c.Ports {
			ports = append(ports, port.ContainerPort)
		}
	}
	return ports
}

// clusterIPDials returns connections from nodes to the cluster IP, or none if nodes are not meant to reach it.
func (s serviceCase) clusterIPDials() (out []Dial) {
	i := slices.IndexFunc(s.Spec.Ports, func(p corev1.ServicePort) bool { return p.Protocol == corev1.ProtocolTCP })
	guarded := slices.ContainsFunc(s.ready, func(p *corev1.Pod) bool { return len(policiesOf(s.e, p, networkingv1.PolicyTypeIngress)) > 0 })
	if i < 0 || guarded || net.ParseIP(s.Spec.ClusterIP) == nil || ptr.Deref(s.Spec.InternalTrafficPolicy, "") == corev1.ServiceInternalTrafficPolicyLocal {
		return nil
	}
	for _, m := range s.e.Machines {
		if m.Unreached == "" && m.Role != config.LoadBalancer && len(out) < mostDialled {
			out = append(out, Dial{m.Name, net.JoinHostPort(s.Spec.ClusterIP, fmt.Sprint(s.Spec.Ports[i].Port))})
		}
	}
	return out
}

// clusterIPSteps have a step for each node that has tried the Service's address.
func clusterIPSteps(e *Evidence, svc *corev1.Service) (steps []step) {
	s := newServiceCase(e, svc)
	for _, d := range s.clusterIPDials() {
		if why, tried := e.Dials[d]; tried {
			steps = append(steps, step{d.To + " answers on " + d.From, func() *finding {
				if why == "" {
					return nil
				}
				return s.fails("does not answer on %s", d.From).seen(why).fix("%s", restartOn("kube-proxy", d.From)).
					maybeFrom(proxy.of(d.From), podNetwork.of(d.From), paths.of(anyOne), firewall.of(d.From))
			}})
		}
	}
	return steps
}
