package decide

import (
	"fmt"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/slipway/slipway/components"
	"github.com/slipway/slipway/internal/client/kube"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/config/kubeversion"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/plan"
)

// Risks returns what the operator must agree to before p is applied: nodes that leave, control planes that restart
// with another image or other flags, changes of the network, and every deletion of an object, an add-on or an image
// of the user's, and changes to objects that another tool has applied. Renewing certificates or repairing a machine is
// no risk, so that a regular apply never has to ask.
func (in Input) Risks(p *plan.Plan) []plan.Risk {
	var dead, changing, images []string
	for _, n := range in.File.ControlPlanes() {
		if slices.ContainsFunc(p.Programs, func(changed plan.Program) bool {
			return slices.Contains(changed.Nodes, n.Name)
		}) {
			changing = append(changing, n.Name)
		}
	}
	var emptied, lowered []string
	for _, m := range in.Seen.Machines {
		isAhead := kubeversion.Older(in.File.HeldAt(m.Node), in.Nodes.OtherVersion[m.Node.Name])
		if isAhead && node.RestartsKubelet(m.Changes) && !in.Asked.Rollback {
			lowered = append(lowered, m.Node.Name)
		}
	}
	for _, n := range p.Nodes {
		if n.Unreachable && n.Role != string(config.LoadBalancer) {
			dead = append(dead, n.Name)
		}
		if node.EndsContainers(n.Changes) {
			emptied = append(emptied, n.Name)
		}
		for _, c := range n.Changes {
			if ref, user := node.UserImage(c.ID); user && c.Action == node.Delete && !slices.Contains(images, ref) {
				images = append(images, ref)
			}
		}
	}
	risks := slices.Concat(
		plan.RemoveNodes.Lists("These nodes leave the cluster, and their machines are cleaned", in.Leaving),
		plan.ReplaceOriginal.Lists("These machines of the original are stopped and cleaned, now or by the first apply that reaches them", in.Originals),
		plan.PresumeDead.Lists("These machines do not answer. Make sure that they are off, because their volumes are detached "+
			"and their pods start elsewhere", dead),
		in.ObjectRisks(p),
		plan.RestartPrograms.Lists("These control planes restart programs with another version or other flags, "+
			"one machine at a time", changing),
		plan.RollBack.Lists("These workers go back to an older version, at which an upgrade block holds them", lowered),
		plan.DeleteImages.Lists("These images are no longer in the bundle, and are deleted from the nodes", images),
		plan.DeleteImages.Lists("containerd's store is damaged on these nodes, and is moved aside. They are drained, all their "+
			"containers restart, and images that were loaded by hand are gone", emptied),
	)
	if name := in.Members.Survivor; name != "" {
		risks = append(risks, plan.RebuildEtcd.Says("Most members of etcd have new addresses. etcd continues from the latest data, which "+
			name+" has. The other members move their data aside, and join again", name)...)
	}
	before := config.Cluster{Nodes: in.State.AppliedNodes()}
	if text := DescribeEven(in.File); text != "" && len(before.ControlPlanes()) != len(in.File.ControlPlanes()) {
		risks = append(risks, plan.EvenControlPlanes.Each("From now on, "+text)...)
	}
	return risks
}

// ObjectRisks returns those of [Input.Risks] that only the API can show.
func (in Input) ObjectRisks(p *plan.Plan) (risks []plan.Risk) {
	for _, n := range p.Nodes {
		risks = slices.Concat(risks,
			plan.StrandClaims.Lists("These claims are stranded, because their volumes stay on "+n.Name, n.StrandedClaims),
			plan.DeletePods.Lists("These pods on "+n.Name+" are deleted, and no controller creates them again", n.LostPods))
	}
	var retired []string
	for _, o := range p.Objects {
		weakens := func(w *unstructured.Unstructured) bool { return kube.ID(w) == o.ID }
		// The operator has agreed to the takeover, and so to the end of kubeadm's own objects.
		if o.Action == node.Delete && !slices.Contains(in.KubeadmObjects, o) && !slices.ContainsFunc(components.InsecureObjects(), weakens) {
			retired = append(retired, o.ID)
		}
	}
	risks = slices.Concat(risks, plan.ChangeNetwork.Each(in.Network...),
		plan.DeleteObjects.Lists("The cluster file no longer asks for these objects. "+
			"They are deleted, with everything that is in them or belongs to them", retired))
	return append(risks, plan.ChangePolicies.Each(in.Policies...)...)
}

// RisksBeyondRestarts returns the texts of p's risks, except that control planes restart and that nodes are drained.
func RisksBeyondRestarts(p *plan.Plan) []string {
	usual := []plan.RiskName{plan.RestartPrograms, plan.ChangeEtcd, plan.DeleteEmptyDirs, plan.Outage}
	return plan.Texts(slices.DeleteFunc(slices.Clone(p.Risks), func(r plan.Risk) bool { return slices.Contains(usual, r.Name) }))
}

// DescribeEven returns a warning if the file declares an even number of control planes, and otherwise "".
func DescribeEven(c *config.Cluster) string {
	n := len(c.ControlPlanes())
	if n%2 == 1 {
		return ""
	}
	return fmt.Sprintf("the cluster is degraded: its %d control planes survive no more failures than %d would. Add one when you can", n, n-1)
}

// RetiresData reports whether p deletes a namespace, a claim or a CRD that came with an add-on.
func RetiresData(p *plan.Plan) bool {
	return slices.ContainsFunc(p.Objects, func(o plan.Object) bool {
		kind, _, _ := strings.Cut(o.ID, " ")
		return o.Action == node.Delete && slices.Contains([]string{"Namespace", "PersistentVolumeClaim", "CustomResourceDefinition"}, kind)
	})
}
