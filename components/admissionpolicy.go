package components

import (
	"slices"
	"strconv"
	"strings"

	admission "k8s.io/api/admissionregistration/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"

	"github.com/slipway/slipway/distro/kube/nodesummary"
)

// admissionPolicy is a ValidatingAdmissionPolicy for resources of the core API group. It states a limit that RBAC
// cannot express. API servers evaluate it themselves, and refuse a request if an expression is false or fails.
// https://kubernetes.io/docs/reference/access-authn-authz/validating-admission-policy/
type admissionPolicy struct {
	name       string
	resources  []string
	operations []admission.OperationType
	namespace  string // "" for all
	appliesIf  string // CEL; the policy ignores other requests
	variables  []admission.Variable
	rules      []admission.Validation
	// paramNamespace names the Namespace that is the parameter; "" for none. See [withNodeList].
	paramNamespace string
}

// objects returns the policy and its binding.
func (p admissionPolicy) objects() []runtime.Object {
	const version = "admissionregistration.k8s.io/v1"
	match := &admission.MatchResources{
		ResourceRules: []admission.NamedRuleWithOperations{{RuleWithOperations: admission.RuleWithOperations{
			Operations: p.operations,
			Rule:       admission.Rule{APIGroups: []string{""}, APIVersions: []string{"v1"}, Resources: p.resources},
		}}},
	}
	if p.namespace != "" {
		match.NamespaceSelector = &metav1.LabelSelector{MatchLabels: map[string]string{"kubernetes.io/metadata.name": p.namespace}}
	}
	policy := &admission.ValidatingAdmissionPolicy{
		TypeMeta: typeMeta(version, "ValidatingAdmissionPolicy"), ObjectMeta: meta("", p.name, nil),
		Spec: admission.ValidatingAdmissionPolicySpec{
			MatchConstraints: match, MatchConditions: []admission.MatchCondition{{Name: "applies", Expression: p.appliesIf}},
			Variables: p.variables, Validations: p.rules,
		},
	}
	binding := &admission.ValidatingAdmissionPolicyBinding{
		TypeMeta: typeMeta(version, "ValidatingAdmissionPolicyBinding"), ObjectMeta: meta("", p.name, nil),
		Spec: admission.ValidatingAdmissionPolicyBindingSpec{PolicyName: p.name, ValidationActions: []admission.ValidationAction{admission.Deny}},
	}
	if p.paramNamespace != "" {
		policy.Spec.ParamKind = &admission.ParamKind{APIVersion: "v1", Kind: "Namespace"}
		// Deny would refuse all Services while the Namespace is missing, also those that the policy does not apply to.
		binding.Spec.ParamRef = &admission.ParamRef{Name: p.paramNamespace, ParameterNotFoundAction: new(admission.AllowAction)}
	}
	return []runtime.Object{policy, binding}
}

// require returns a rule that refuses a request with message unless all conditions, in CEL, are true.
func require(message string, conditions ...string) admission.Validation {
	if len(conditions) > 1 {
		return require(message, "("+strings.Join(conditions, ") &&\n(")+")")
	}
	return admission.Validation{Expression: conditions[0], Message: message, Reason: new(metav1.StatusReasonForbidden)}
}

// fromServiceAccount returns a CEL condition for the requests of that account.
func fromServiceAccount(namespace, name string) string {
	return "request.userInfo.username == " + strconv.Quote("system:serviceaccount:"+namespace+":"+name)
}

// celList returns values as a sorted list without duplicates.
func celList(values []string) string {
	var quoted []string
	for _, v := range slices.Compact(slices.Sorted(slices.Values(values))) {
		quoted = append(quoted, strconv.Quote(v))
	}
	return "[" + strings.Join(quoted, ", ") + "]"
}

// withNodeList returns p with the variable nodeList: the list of strings in that annotation of the [nodesummary]. The
// list is empty while it is not known, so p also needs the rule [requireNodeListUnless].
//
// The policy's parameter is a Namespace. An aggregated API server watches the parameter kinds of all policies, and
// does not become ready if that is forbidden. It needs Namespaces anyway.
func withNodeList(annotation string, p admissionPolicy) admissionPolicy {
	value := `params.metadata.?annotations[?` + strconv.Quote(annotation) + `]`
	p.paramNamespace = nodesummary.Namespace
	p.variables = append([]admission.Variable{
		{Name: "nodeList", Expression: value + `.orValue("").split(" ")`},
		{Name: "nodeListKnown", Expression: value + `.hasValue()`},
	}, p.variables...)
	return p
}

// requireNodeListUnless returns a rule that refuses a request while the list of [withNodeList] is not known.
// It accepts requests for which the CEL condition is true.
func requireNodeListUnless(condition string) admission.Validation {
	return require("kubelet-approver has not listed the Nodes in the annotations of the namespace "+nodesummary.Namespace+
		". Try again. If that lasts, run slipway status", condition+" || variables.nodeListKnown")
}
