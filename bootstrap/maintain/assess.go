package maintain

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/step/disruption"
	"github.com/slipway/slipway/bootstrap/step/rollout"
	"github.com/slipway/slipway/bootstrap/step/workload"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/plan"
)

// assess refuses batches that must not go out one after the other, and returns the outages that they would cause.
// goDown says that the machines may stop, beyond being drained.
func (p *progress) assess(ctx context.Context, batches [][]*fleet.Machine, goDown bool) (risks []plan.Risk, err error) {
	f := p.fleet
	var drained [][]string
	first := map[config.Role]*fleet.Machine{}
	for _, batch := range batches {
		m := batch[0]
		if first[m.Node.Role] == nil {
			first[m.Node.Role] = m
		}
		if !isDispensable(f, m) && goDown {
			risks = append(risks, plan.Outage.Each(describeOutage(f, m))...)
		}
		if _, away := p.absence(m); drains(f, m) && !away {
			drained = append(drained, fleet.Names(batch))
		}
	}
	for _, role := range []config.Role{config.ControlPlane, config.LoadBalancer} {
		if m := first[role]; m != nil {
			if err := p.guardOthers(ctx, m, slices.Concat(batches...)); err != nil {
				return nil, fleet.NodeError(m.Node.Name, err)
			}
		}
	}
	if err := rollout.GuardBarePods(ctx, f, slices.Concat(drained...)); err != nil {
		return nil, err
	}
	outages, err := workload.Outages(ctx, f, drained)
	return append(risks, plan.Outage.Each(outages...)...), err
}

// guardOthers refuses to take out m unless the other machines of its role serve. all are the machines of the plan, and
// m is the first of its role among them. A machine that is out already may be worked on.
func (p *progress) guardOthers(ctx context.Context, m *fleet.Machine, all []*fleet.Machine) error {
	f := p.fleet
	for _, n := range declaredPeers(f, m) {
		a, away := p.record.Away[n.Name]
		alone := !slices.ContainsFunc(all, func(o *fleet.Machine) bool {
			return o.Node.Role == n.Role && o.Node.Name != n.Name
		})
		if away && !alone && (a.Manual || n.Name != m.Node.Name) {
			return fleet.UnfitError("", fmt.Sprintf("%s is %s, and only one %s goes out at a time", n.Name, a,
				strings.ReplaceAll(string(n.Role), "-", " ")), "bring it back first: "+p.record.EndCommand(f, n.Name))
		}
	}
	return disruption.ExplainIndispensable(f, fleet.ConfirmOutage(ctx, disruptionOf(f, m).CheckDispensable))
}

// describeOutage says what fails while a machine is down that the cluster cannot do without.
func describeOutage(f *fleet.Fleet, m *fleet.Machine) string {
	switch {
	case m.Node.Role == config.LoadBalancer:
		return "The endpoint does not answer while " + m.Node.Name + " is down: it is the only load balancer"
	case len(f.Cluster.Nodes) == 1:
		return "The API and all pods stop while " + m.Node.Name + " is down: it is the only node"
	}
	return "The API does not answer while " + m.Node.Name + " is down: that takes three control planes to avoid"
}

// join joins the phrases that are not empty.
func join(phrases ...string) string {
	return strings.Join(slices.DeleteFunc(phrases, func(s string) bool { return s == "" }), ", ")
}
