package components

import (
	rbacv1 "k8s.io/api/rbac/v1"
	"k8s.io/apimachinery/pkg/runtime"
)

// metallbAccess has upstream's rights, less those for webhooks and for other routing daemons.
func metallbAccess() (out []runtime.Object) {
	grants := func(name string, everywhere, own []rbacv1.PolicyRule) {
		account, subject := serviceAccount(name), rbacv1.Subject{Kind: "ServiceAccount", Namespace: MetalLBNamespace, Name: name}
		account.Namespace = MetalLBNamespace
		out = append(out, account, clusterRole("slipway:"+name, everywhere...), bind("slipway:"+name, "slipway:"+name, subject))
		out = append(out, grant(MetalLBNamespace, name, own, subject)...)
	}
	settings := rule("metallb.io", []string{"ipaddresspools", "l2advertisements", "bgpadvertisements", "bgppeers", "bfdprofiles", "communities"}, "get", "list", "watch")
	state := rule("metallb.io", []string{"configurationstates", "configurationstates/status"}, "*")
	events := rule("", []string{"events"}, "create", "patch")
	grants(metallb,
		[]rbacv1.PolicyRule{rule("", []string{"services", "namespaces"}, "get", "list", "watch"), rule("", []string{"services/status"}, "update"), events, state},
		[]rbacv1.PolicyRule{
			settings, rule("metallb.io", []string{"ipaddresspools/status"}, "update"),
			rule("", []string{"pods"}, "get"), rule("apps", []string{"deployments"}, "get"), rule("", []string{"secrets"}, "list", "create"),
		})
	grants(speaker,
		[]rbacv1.PolicyRule{
			rule("", []string{"services", "nodes", "namespaces"}, "get", "list", "watch"), rule("discovery.k8s.io", []string{"endpointslices"}, "get", "list", "watch"),
			events, state, rule("metallb.io", []string{"servicel2statuses", "servicel2statuses/status"}, "*"),
		},
		[]rbacv1.PolicyRule{
			settings, rule("metallb.io", []string{"servicebgpstatuses", "servicebgpstatuses/status"}, "*"),
			rule("", []string{"pods"}, "get", "list"), rule("", []string{"secrets", "configmaps"}, "get", "list", "watch"),
		})
	return out
}
