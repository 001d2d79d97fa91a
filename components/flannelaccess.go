package components

import (
	admission "k8s.io/api/admissionregistration/v1"
	"k8s.io/apimachinery/pkg/runtime"
)

// confineFlannel lets each flannel pod change only its own Node, and none of its labels. RBAC cannot say that. Root on any worker has such a
// pod's token. He could otherwise attract the traffic of other nodes, or label his node a control plane and get the pods that run there.
func confineFlannel() []runtime.Object {
	const version, name = "admissionregistration.k8s.io/v1", "slipway-flannel"
	return []runtime.Object{
		&admission.ValidatingAdmissionPolicy{
			TypeMeta: typeMeta(version, "ValidatingAdmissionPolicy"), ObjectMeta: meta("", name, nil),
			Spec: admission.ValidatingAdmissionPolicySpec{
				MatchConstraints: &admission.MatchResources{
					ResourceRules: []admission.NamedRuleWithOperations{{RuleWithOperations: admission.RuleWithOperations{
						Operations: []admission.OperationType{admission.Update},
						Rule:       admission.Rule{APIGroups: []string{""}, APIVersions: []string{"v1"}, Resources: []string{"nodes/status"}},
					}}},
				},
				MatchConditions: []admission.MatchCondition{{Name: "flannel", Expression: `request.userInfo.username == "system:serviceaccount:kube-system:flannel"`}},
				Validations: []admission.Validation{
					{Expression: `object.metadata.name in request.userInfo.extra["authentication.kubernetes.io/node-name"]`, Message: "flannel may change only its own node"},
					{Expression: `object.metadata.?labels == oldObject.metadata.?labels`, Message: "flannel may not change labels"},
				},
			},
		},
		&admission.ValidatingAdmissionPolicyBinding{
			TypeMeta: typeMeta(version, "ValidatingAdmissionPolicyBinding"), ObjectMeta: meta("", name, nil),
			Spec: admission.ValidatingAdmissionPolicyBindingSpec{PolicyName: name, ValidationActions: []admission.ValidationAction{admission.Deny}},
		},
	}
}
