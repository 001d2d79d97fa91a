package connectivity

import (
	"cmp"
	"net/netip"
	"slices"

	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/slipway/slipway/internal/client/kube"
	"github.com/slipway/slipway/internal/config"
)

// vantage is from where a node's network is tested: one of its pods, or else the machine itself.
type vantage struct {
	node    string
	pod     netip.Addr // zero for the machine
	address netip.Addr // what the others ping; zero for nothing
	noDNS   bool       // a NetworkPolicy may rightly keep it from the cluster's DNS

	secondary netip.Addr // what they also ping in a dual-stack cluster
	noHostDNS bool       // as noDNS, for its machine, if the vantage is a pod
}

// findVantages returns a vantage for each of nodes that can be tested. It avoids the pods of used if a node has
// others.
func findVantages(o *kube.Overview, network config.Network, nodes []kube.NodeNetwork, used []vantage) []vantage {
	// Another pod network may have policies of its own kind, which rarely cover the system's pods.
	pods := slices.DeleteFunc(slices.Clone(o.Pods.Items), func(p corev1.Pod) bool {
		return !network.HasFlannel() && p.Namespace != metav1.NamespaceSystem
	})
	rank := func(p corev1.Pod) int {
		switch {
		case slices.ContainsFunc(used, func(v vantage) bool { return v.pod.String() == p.Status.PodIP }):
			return 2
		case p.Namespace != metav1.NamespaceSystem:
			return 1
		}
		return 0
	}
	slices.SortFunc(pods, func(a, b corev1.Pod) int { // the oldest is the least likely to end now
		return cmp.Or(rank(a)-rank(b), a.CreationTimestamp.Compare(b.CreationTimestamp.Time))
	})
	vantages := chooseVantages(nodes, pods, o.Policies.Items)
	for i := range vantages {
		vantages[i].noHostDNS = vantages[i].noHostDNS || !network.HasFlannel()
	}
	return slices.DeleteFunc(vantages, func(v vantage) bool {
		return !v.pod.IsValid() && !network.HasFlannel()
	})
}

// chooseVantages takes each node's first pod that may talk to all.
func chooseVantages(nodes []kube.NodeNetwork, pods []corev1.Pod, policies []networkingv1.NetworkPolicy) (out []vantage) {
	guardedDNS := slices.ContainsFunc(pods, func(p corev1.Pod) bool {
		return p.Namespace == metav1.NamespaceSystem && p.Labels["k8s-app"] == "kube-dns" && selected(&p, policies)
	})
	for _, n := range nodes {
		v := vantage{node: n.Name, noDNS: guardedDNS}
		if n.Tunnel {
			v.address, v.secondary = n.Pods.Addr(), n.SecondaryPods.Addr()
		}
		for _, p := range pods {
			if p.Spec.NodeName != n.Name || !ordinary(&p) || selected(&p, policies) {
				continue
			}
			if address, err := netip.ParseAddr(p.Status.PodIP); err == nil {
				v = vantage{node: n.Name, pod: address, address: address, noHostDNS: guardedDNS}
				if len(p.Status.PodIPs) > 1 {
					v.secondary, _ = netip.ParseAddr(p.Status.PodIPs[1].IP) // the API server has checked it
				}
				break
			}
		}
		out = append(out, v)
	}
	return out
}

// ordinary reports whether p runs, and has its network as the node made it. Sandboxes and VPN clients have their own.
func ordinary(p *corev1.Pod) bool {
	ownRules := slices.ContainsFunc(slices.Concat(p.Spec.InitContainers, p.Spec.Containers), func(c corev1.Container) bool {
		s := c.SecurityContext
		return s != nil && (s.Privileged != nil && *s.Privileged ||
			s.Capabilities != nil && slices.Contains(s.Capabilities.Add, "NET_ADMIN"))
	})
	runs := slices.ContainsFunc(p.Status.ContainerStatuses, func(c corev1.ContainerStatus) bool { return c.State.Running != nil })
	return runs && p.DeletionTimestamp == nil && !p.Spec.HostNetwork && p.Spec.RuntimeClassName == nil && !ownRules
}

func selected(p *corev1.Pod, policies []networkingv1.NetworkPolicy) bool {
	return slices.ContainsFunc(policies, func(policy networkingv1.NetworkPolicy) bool {
		if policy.Namespace != p.Namespace {
			return false
		}
		selector, err := metav1.LabelSelectorAsSelector(&policy.Spec.PodSelector)
		return err != nil || selector.Matches(labels.Set(p.Labels))
	})
}
