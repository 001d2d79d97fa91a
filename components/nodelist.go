package components

import (
	"strconv"

	admission "k8s.io/api/admissionregistration/v1"

	"github.com/slipway/slipway/distro/kube/nodesummary"
)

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
