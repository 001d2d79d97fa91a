package apply

import (
	"slices"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/slipway/slipway/components"
	"github.com/slipway/slipway/internal/client/kube"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/plan"
)

// RisksBeyondRestarts returns the texts of p's risks, except that control planes restart.
func RisksBeyondRestarts(p *plan.Plan) []string {
	return plan.Texts(slices.DeleteFunc(slices.Clone(p.Risks), func(r plan.Risk) bool { return r.Name == plan.RestartPrograms }))
}

// risks returns what the operator must agree to before p is applied: nodes that leave, control planes that restart
// with another image or other flags, changes of the network, and every deletion of an object, an add-on or an image
// of the user's, and changes to objects that another tool has applied. Renewing certificates or repairing a machine is
// no risk, so that a regular apply never has to ask.
func (a *Apply) risks(p *plan.Plan) []plan.Risk {
	var leaving, replaced, dead, changing, images []string
	for _, m := range a.removal.Gone {
		if m.FormerClusterID == "" { // the others have left before, and are only cleaned
			leaving = append(leaving, m.Node.Name)
		} else if a.fleet.ReplacesOriginal {
			replaced = append(replaced, m.Node.Name)
		}
	}
	for _, n := range a.fleet.Cluster.ControlPlanes() {
		if slices.ContainsFunc(p.Programs, func(changed plan.Program) bool {
			return slices.Contains(changed.Nodes, n.Name)
		}) {
			changing = append(changing, n.Name)
		}
	}
	for _, n := range p.Nodes {
		if n.Unreachable && n.Role != string(config.LoadBalancer) {
			dead = append(dead, n.Name)
		}
		for _, c := range n.Changes {
			if ref, user := node.UserImage(c.ID); user && c.Action == node.Delete && !slices.Contains(images, ref) {
				images = append(images, ref)
			}
		}
	}
	risks := slices.Concat(
		plan.RemoveNodes.Lists("These nodes leave the cluster, and their machines are cleaned", leaving),
		plan.ReplaceOriginal.Lists("These machines of the original are stopped and cleaned, now or by the first apply that reaches them", replaced),
		plan.PresumeDead.Lists("These machines do not answer. Make sure that they are off, because their volumes are detached "+
			"and their pods start elsewhere", dead),
		apiRisks(a, p),
		plan.RestartPrograms.Lists("These control planes restart programs with another version or other flags, "+
			"one machine at a time", changing),
		plan.DeleteImages.Lists("These images are no longer in the bundle, and are deleted from the nodes", images),
	)
	if m := a.members.Survivor(); m != nil {
		risks = append(risks, plan.RebuildEtcd.Says("Most members of etcd have new addresses. etcd continues from the latest data, which "+
			m.Node.Name+" has. The other members move their data aside, and join again", m.Node.Name)...)
	}
	if a.history.olderBundle != "" {
		risks = append(risks, plan.OlderBundle.Each(a.history.olderBundle)...)
	}
	if a.manifests == nil {
		return risks
	}
	return slices.Concat(risks, plan.ChangeChart.Each(a.chartRisks...), plan.OverwriteObjects.Each(a.manifests.Disputes.Risks()...),
		plan.DeleteObjects.Lists("These objects left your manifests. They are deleted for good, with everything that is in them "+
			"or belongs to them", a.manifests.Deletions()),
		plan.RerunJobs.Lists("These Jobs are deleted with their pods, and run again", a.manifests.ReplacedJobs()),
	)
}

// apiRisks returns the risks that compareAPI has found.
func apiRisks(a *Apply, p *plan.Plan) (risks []plan.Risk) {
	for _, n := range p.Nodes {
		risks = slices.Concat(risks,
			plan.StrandClaims.Lists("These claims are stranded, because their volumes stay on "+n.Name, n.StrandedClaims),
			plan.DeletePods.Lists("These pods on "+n.Name+" are deleted, and no controller creates them again", n.LostPods))
	}
	var retired []string
	for _, o := range p.Objects {
		weakens := func(w *unstructured.Unstructured) bool { return kube.ID(w) == o.ID }
		// The operator has agreed to the takeover, and so to the end of kubeadm's own objects.
		if o.Action == node.Delete && !slices.Contains(a.kubeadmObjects, o) && !slices.ContainsFunc(components.InsecureObjects(), weakens) {
			retired = append(retired, o.ID)
		}
	}
	risks = slices.Concat(risks, plan.ChangeNetwork.Each(a.network.Risks()...),
		plan.DeleteObjects.Lists("The cluster file no longer asks for these objects. "+
			"They are deleted, with everything that is in them or belongs to them", retired))
	return append(risks, plan.ChangePolicies.Each(a.policyRisks...)...)
}
