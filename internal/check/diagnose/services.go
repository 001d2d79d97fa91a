package diagnose

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/utils/ptr"

	"github.com/slipway/slipway/internal/client/kube"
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
		fix("kubectl -n %s edit service %s", s.Namespace, s.Name)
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
				f.fix("kubectl -n %s scale deployment %s --replicas=2", d.Namespace, d.Name)
			} else {
				f.seen("it matches Deployment "+d.Name+", which has no pods").fix("kubectl -n %s describe deployment %s", d.Namespace, d.Name)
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
	f := s.fails("has no ready pod").seen(fmt.Sprintf("0 of %d pods are ready", len(s.all))).fix("slipway doctor pod %s -n %s", first.Name, s.Namespace)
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
	f := s.fails("has no endpoints").seen("no EndpointSlice has a ready address for it").fix("kubectl -n %s get endpointslices", s.Namespace)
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
