package components

import (
	"strconv"

	admission "k8s.io/api/admissionregistration/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/slipway/slipway/distro/kube/nodesummary"
	"github.com/slipway/slipway/internal/base/layout"
)

// nodeList is a list of strings about the cluster's Nodes, which an admission policy can read.
type nodeList struct {
	annotation string // holds the list in the [nodesummary]
	ofOneNode  string // CEL; the entries of the Node in params, for a bundle without the summary
}

func nodeAddresses() nodeList {
	return nodeList{nodesummary.Addresses, `params.?status.?addresses.orValue([]).map(a, a.address)`}
}

func taintedControlPlanes() nodeList {
	role := strconv.Quote(layout.ControlPlaneRole)
	return nodeList{nodesummary.TaintedControlPlanes, `params.metadata.?labels[?` + role + `].hasValue() && ` +
		`params.?spec.?taints.orValue([]).exists(t, t.key == ` + role + ` && t.effect != "PreferNoSchedule") ? [params.metadata.name] : []`}
}

// withNodeList returns p with the variable nodeList. The list is empty while it is not known, so p also needs the rule
// [requireNodeListUnless].
//
// The policy's parameter is a Namespace. An aggregated API server watches the parameter kinds of all policies, and
// does not become ready if that is forbidden. It needs Namespaces anyway. With an old bundle, the parameters are the
// Nodes, and the policy must pass for each one.
func (in *Input) withNodeList(list nodeList, p admissionPolicy) admissionPolicy {
	annotation := `params.metadata.?annotations[?` + strconv.Quote(list.annotation) + `]`
	entries, known := annotation+`.orValue("").split(" ")`, annotation+`.hasValue()`
	// Deny would refuse all Services while the Namespace is missing, also those that the policy does not apply to.
	ref := &admission.ParamRef{Name: nodesummary.Namespace, ParameterNotFoundAction: new(admission.AllowAction)}
	p.paramKind, p.paramRef = "Namespace", ref
	if in.Payload.NoNodeSummary {
		entries, known = list.ofOneNode, "true"
		p.paramKind, ref.Name, ref.Selector = "Node", "", &metav1.LabelSelector{}
	}
	p.variables = append([]admission.Variable{{Name: "nodeList", Expression: entries}, {Name: "nodeListKnown", Expression: known}}, p.variables...)
	return p
}

// requireNodeListUnless returns a rule that refuses a request while the list of [Input.withNodeList] is not known.
// It accepts requests for which the CEL condition is true.
func requireNodeListUnless(condition string) admission.Validation {
	return require("kubelet-approver has not listed the Nodes in the annotations of the namespace "+nodesummary.Namespace+
		". Try again. If that lasts, run slipway status", condition+" || variables.nodeListKnown")
}
