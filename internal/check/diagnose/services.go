package diagnose

import (
	"cmp"
	"fmt"
	"net"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	networkingv1 "k8s.io/api/networking/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/util/intstr"
	"k8s.io/utils/ptr"

	"github.com/slipway/slipway/internal/client/kube"
	"github.com/slipway/slipway/internal/config"
)

func checkServices(e *Evidence) []*finding { return followAll(e, e.Services.Items, serviceSteps) }

// serviceCase is one Service under examination.
type serviceCase struct {
	e *Evidence
	*corev1.Service
	all, ready []*corev1.Pod // that it selects
}

func newServiceCase(e *Evidence, svc *corev1.Service) serviceCase {
	s := serviceCase{e: e, Service: svc}
	if len(svc.Spec.Selector) > 0 {
		s.all = e.selected(svc.Namespace, svc.Spec.Selector)
	}
	s.ready = slices.DeleteFunc(slices.Clone(s.all), func(p *corev1.Pod) bool {
		return condition(p, corev1.PodReady).Status != corev1.ConditionTrue && !svc.Spec.PublishNotReadyAddresses
	})
	return s
}

func serviceSteps(e *Evidence, svc *corev1.Service) []step {
	s := newServiceCase(e, svc)
	if svc.Spec.Type == corev1.ServiceTypeExternalName {
		return []step{{"it is only another name for " + svc.Spec.ExternalName, func() *finding { return nil }}}
	}
	steps := []step{{"it has endpoints", s.endpoints}}
	if len(svc.Spec.Selector) > 0 {
		steps = []step{
			{"its selector matches pods", s.selects}, {"one of them is ready", s.oneReady}, {"they have its target ports", s.somePorts},
			steps[0], {"NetworkPolicies let somebody in", s.allowed},
		}
	}
	if svc.Spec.Type == corev1.ServiceTypeLoadBalancer {
		steps = append(steps, step{"it has an external address", s.external})
	}
	return steps
}

func (s serviceCase) fails(format string, args ...any) *finding {
	return failure(service.of(id(s)), "Service %s %s", id(s), fmt.Sprintf(format, args...)).since(s.CreationTimestamp.Time).
		fix("`kubectl -n %s edit service %s`", s.Namespace, s.Name)
}

// selects only warns unless a workload should have pods: a Service may wait for the day when it is needed.
func (s serviceCase) selects() *finding {
	if len(s.all) > 0 {
		return nil
	}
	selector := labels.ValidatedSetSelector(s.Spec.Selector)
	f := s.fails("selects no pod").seen("its selector: " + selector.String())
	for _, d := range s.e.Deployments.Items {
		if d.Namespace == s.Namespace && selector.Matches(labels.Set(d.Spec.Template.Labels)) {
			if ptr.Deref(d.Spec.Replicas, 1) == 0 {
				f.Warning, f.harmless, f.What = true, true, fmt.Sprintf("Deployment %s is scaled to 0 replicas, so Service %s has no pods", id(&d), s.Name)
				f.fix("`kubectl -n %s scale deployment %s --replicas=2`", d.Namespace, d.Name)
			} else {
				f.seen("it matches Deployment "+d.Name+", which has no pods").fix("`kubectl -n %s describe deployment %s`", d.Namespace, d.Name)
			}
			return f.maybeFrom(workload.of(id(&d)), controllers.of(""))
		}
	}
	others := s.e.selected(s.Namespace, nil)
	for _, p := range others[:min(3, len(others))] {
		f.seen("pod " + p.Name + " has " + labels.FormatLabels(p.Labels))
	}
	f.Warning = true
	return f
}

func (s serviceCase) oneReady() *finding {
	if len(s.ready) > 0 {
		return nil
	}
	first := s.all[0]
	f := s.fails("has no ready pod").seen(fmt.Sprintf("0 of %d pods are ready", len(s.all))).fix("`slipway doctor pod %s -n %s`", first.Name, s.Namespace)
	if _, found := follow(podSteps(s.e, first)); len(found) > 0 {
		f.due = found[0].due
	}
	for _, p := range s.all {
		f.maybeFrom(workloadOf(p))
	}
	return f
}

// somePorts only warns of a Service with several: gateways list ports that nobody uses yet.
func (s serviceCase) somePorts() *finding {
	f := s.ports()
	if f != nil && len(s.Spec.Ports) > 1 {
		f.Warning = true
	}
	return f
}

func (s serviceCase) ports() *finding {
	for _, port := range s.Spec.Ports {
		target := port.TargetPort
		if !slices.ContainsFunc(s.ready, func(p *corev1.Pod) bool { return kube.PodPort(p, target) != 0 }) {
			return s.fails("has the targetPort %q, but its pods have no port of that name", target.String()).seen(fmt.Sprint("the pods declare ", declaredPorts(s.ready[0])))
		}
		for _, p := range s.ready {
			if why := s.e.Dials[dialPod(p, port)]; strings.Contains(why, "refused") {
				return s.fails("has the targetPort %s, but nothing listens there in pod %s", target.String(), p.Name).
					seen(why, fmt.Sprint("the pod declares ", declaredPorts(p)), s.mixedWorkloads())
			}
		}
		if declared := declaredProtocols(s.ready[0], port); len(declared) > 0 && !slices.Contains(declared, port.Protocol) {
			f := s.fails("uses the protocol %s for port %d, but its pods declare %s", port.Protocol, port.Port, declared[0])
			f.Warning = true // a pod need not declare all its ports
			return f
		}
	}
	return nil
}

// mixedWorkloads names the workloads of the ready pods if there are several. Otherwise it returns "".
func (s serviceCase) mixedWorkloads() string {
	var names []string
	for _, p := range s.ready {
		names = append(names, kube.WorkloadName(p))
	}
	if names = unique(names); len(names) < 2 {
		return ""
	}
	return fmt.Sprintf("its selector %s matches the labels of %s", labels.Set(s.Spec.Selector), strings.Join(names, " and "))
}

// declaredProtocols returns the protocols with which p declares the target of port.
func declaredProtocols(p *corev1.Pod, port corev1.ServicePort) (out []corev1.Protocol) {
	for _, c := range p.Spec.Containers {
		for _, declared := range c.Ports {
			if declared.ContainerPort == kube.PodPort(p, port.TargetPort) {
				out = append(out, declared.Protocol)
			}
		}
	}
	return out
}

func (s serviceCase) endpoints() *finding {
	if hasEndpoints(s.e, s.Namespace, s.Name) {
		return nil
	}
	f := s.fails("has no endpoints").seen("no EndpointSlice has a ready address for it").fix("`kubectl -n %s get endpointslices`", s.Namespace)
	if len(s.ready) == 0 || s.Spec.PublishNotReadyAddresses {
		f.Warning, f.harmless = true, true
		return f
	}
	readySince := s.e.clusterTime(s.ready[0].Spec.NodeName, condition(s.ready[0], corev1.PodReady).LastTransitionTime.Time)
	return f.since(readySince).maybeFrom(controllers.of(""), controllerRoles)
}

func hasEndpoints(e *Evidence, namespace, name string) bool {
	return slices.ContainsFunc(e.Slices.Items, func(s discoveryv1.EndpointSlice) bool {
		return s.Namespace == namespace && s.Labels[discoveryv1.LabelServiceName] == name &&
			slices.ContainsFunc(s.Endpoints, func(p discoveryv1.Endpoint) bool { return ptr.Deref(p.Conditions.Ready, true) })
	})
}

func (s serviceCase) external() *finding {
	if len(s.Status.LoadBalancer.Ingress) > 0 {
		return nil
	}
	f := s.fails("of type LoadBalancer has no external address").seen(cmp.Or(s.e.lastWarning(s), "nothing has tried to give it one"))
	f.Warning, f.part = true, symptom.of("")
	return f.fix("add an address_pool block to the cluster file, or make the pool larger")
}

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

// Who should reach whom, only the owner knows. These checks find the two usual mistakes: a Service that nobody may use, and pods without DNS.

func (s serviceCase) allowed() *finding {
	p := s.ready[0]
	policies := policiesOf(s.e, p, networkingv1.PolicyTypeIngress)
	if len(policies) == 0 || len(s.Spec.Ports) == 0 {
		return nil
	}
	for _, policy := range policies {
		for _, rule := range policy.Spec.Ingress {
			if slices.ContainsFunc(s.Spec.Ports, func(port corev1.ServicePort) bool {
				return opens(rule.Ports, port.Protocol, kube.PodPort(p, port.TargetPort))
			}) {
				return nil
			}
		}
	}
	return warning(service.of(id(s)), "NetworkPolicy %s lets nobody reach Service %s", id(policies[0]), s.Name).
		seen("it selects pod "+p.Name+", and no ingress rule allows a port of the Service").
		fix("add an ingress rule: `kubectl -n %s edit networkpolicy %s`", s.Namespace, policies[0].Name)
}

// checkGuardedDNS suspects every policy that limits who reaches the cluster's DNS.
func checkGuardedDNS(e *Evidence) (out []*finding) {
	for _, p := range e.selected(metav1.NamespaceSystem, map[string]string{"k8s-app": "kube-dns"}) {
		for _, policy := range policiesOf(e, p, networkingv1.PolicyTypeIngress) {
			out = append(out, suspect(networkPolicy.of("dns"), "NetworkPolicy %s limits who reaches the cluster's DNS", id(policy)).seen("it selects pod "+p.Name).
				fix("allow UDP and TCP port 53 from all pods: `kubectl -n kube-system edit networkpolicy %s`", policy.Name))
		}
	}
	return out
}

func checkEgress(e *Evidence) (out []*finding) {
	for i := range e.Pods.Items {
		p := &e.Pods.Items[i]
		policies := policiesOf(e, p, networkingv1.PolicyTypeEgress)
		if len(policies) == 0 || ended(p) || slices.ContainsFunc(policies, func(policy *networkingv1.NetworkPolicy) bool {
			return slices.ContainsFunc(policy.Spec.Egress, func(r networkingv1.NetworkPolicyEgressRule) bool {
				return opens(r.Ports, corev1.ProtocolUDP, 53) && mayIncludeDNS(e, policy.Namespace, r.To)
			})
		}) {
			continue
		}
		out = append(out, warning(networkPolicy.of(id(policies[0])), "NetworkPolicy %s keeps pods from DNS", id(policies[0])).
			seen("it selects pod "+p.Name+", and no egress rule allows UDP port 53 of the cluster's DNS").
			fix("if they need names, add an egress rule: `kubectl -n %s edit networkpolicy %s`", p.Namespace, policies[0].Name))
	}
	return out
}

// mayIncludeDNS reports whether the peers of a rule in a namespace may include a DNS server. Any block of addresses may.
func mayIncludeDNS(e *Evidence, namespace string, peers []networkingv1.NetworkPolicyPeer) bool {
	system := find(e.Namespaces.Items, "", metav1.NamespaceSystem)
	servers := e.selected(metav1.NamespaceSystem, map[string]string{"k8s-app": "kube-dns"})
	if len(peers) == 0 || system == nil || len(servers) == 0 {
		return true
	}
	matches := func(s *metav1.LabelSelector, set labels.Set) bool {
		selector, err := metav1.LabelSelectorAsSelector(s)
		return s == nil || err != nil || selector.Matches(set)
	}
	return slices.ContainsFunc(peers, func(peer networkingv1.NetworkPolicyPeer) bool {
		if peer.IPBlock == nil && peer.NamespaceSelector == nil && namespace != system.Name {
			return false
		}
		return matches(peer.NamespaceSelector, system.Labels) && matches(peer.PodSelector, servers[0].Labels)
	})
}

// policiesOf are those that isolate a pod in one direction.
func policiesOf(e *Evidence, p *corev1.Pod, direction networkingv1.PolicyType) (out []*networkingv1.NetworkPolicy) {
	for i := range e.Policies.Items {
		policy := &e.Policies.Items[i]
		if policy.Namespace != p.Namespace || p.Spec.HostNetwork || !slices.Contains(policy.Spec.PolicyTypes, direction) {
			continue
		}
		if selector, err := metav1.LabelSelectorAsSelector(&policy.Spec.PodSelector); err == nil && selector.Matches(labels.Set(p.Labels)) {
			out = append(out, policy)
		}
	}
	return out
}

// opens gives a named port the benefit of the doubt.
func opens(ports []networkingv1.NetworkPolicyPort, protocol corev1.Protocol, number int32) bool {
	return len(ports) == 0 || slices.ContainsFunc(ports, func(p networkingv1.NetworkPolicyPort) bool {
		return ptr.Deref(p.Protocol, corev1.ProtocolTCP) == protocol &&
			(p.Port == nil || p.Port.Type == intstr.String || p.Port.IntVal <= number && number <= ptr.Deref(p.EndPort, p.Port.IntVal))
	})
}
