package apply

import (
	"context"
	"maps"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/state/maintenance"
	"github.com/slipway/slipway/bootstrap/step/install"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/plan"
)

// skipAway skips those of silent that are out for maintenance, and returns the others. Without an API server it skips
// none.
func (a *Apply) skipAway(ctx context.Context, silent []*fleet.Machine) (others []*fleet.Machine) {
	if a.fleet.Certs == nil || a.options.Keys != nil { // a change of keys is incomplete without any machine
		return silent
	}
	r, err := maintenance.Load(ctx, a.fleet)
	if err != nil {
		return silent // they are then reported as machines that do not answer
	}
	for _, m := range silent {
		if _, away := r.Away[m.Node.Name]; away && fleet.IsUnreachable(m.ConnectErr) {
			m.SkipAway()
		} else {
			others = append(others, m)
		}
	}
	return others
}

// guardAway adds a warning to p for each machine that is out for maintenance and answers. Such a machine is changed
// like any other, because it may need a repair before it can come back. It may be switched off at any moment, so
// guardAway refuses to restart another control plane or load balancer, and to remove a control plane that runs.
func (a *Apply) guardAway(ctx context.Context, p *plan.Plan) error {
	f := a.fleet
	if a.down != nil || a.takingOver || !fleet.HasServed(f) {
		return nil
	}
	r, err := maintenance.Load(ctx, f)
	if err != nil {
		return err
	}
	for _, m := range f.Machines {
		name := m.Node.Name
		absence, away := r.Away[name]
		if !away {
			continue
		}
		p.Warnings = append(p.Warnings, name+" is "+absence.String()+", and stays so until "+r.EndCommand(f, name))
		if risk := a.findRiskWithout(m); risk != "" {
			return fleet.UnfitError(name, "it is out for maintenance, and "+risk+" meanwhile",
				"nothing was changed. First run "+r.EndCommand(f, name)+". If it needs this apply: "+
					f.CommandLine("node in "+name+" --force"))
		}
	}
	return nil
}

// findRiskWithout returns what the apply would do that is safe only while m serves, or "".
func (a *Apply) findRiskWithout(m *fleet.Machine) string {
	if m.Node.Role == config.Worker {
		return ""
	}
	if leaving := a.members.StillRunning(); m.Node.Role == config.ControlPlane && len(leaving) > 0 {
		return leaving[0].Name + " would leave"
	}
	for _, o := range a.fleet.WithRole(m.Node.Role) {
		if o != m && o.Facts.Cluster != "" && install.NeedsRollout(o.Changes) {
			return o.Node.Name + " would restart"
		}
	}
	return ""
}

// forgetAway removes the marks of machines that have left the cluster. A later node of the same name is not away.
func forgetAway(ctx context.Context, f *fleet.Fleet) error {
	client, err := f.AnyAPI(ctx)
	if err != nil {
		return err
	}
	r, err := maintenance.Read(ctx, client)
	if err != nil {
		return err
	}
	before := len(r.Away)
	maps.DeleteFunc(r.Away, func(name string, _ maintenance.Absence) bool { return !f.Declares(name) })
	if len(r.Away) == before {
		return nil
	}
	return r.Write(ctx, client)
}
