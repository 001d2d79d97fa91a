package takeover

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/internal/base/sanitize"
	"github.com/slipway/slipway/internal/kubeadm"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/plan"
)

// guardRemaining runs [guardSettings] for the machines that an interrupted takeover has not reached: the cluster file may
// have been edited since. If the API is down, it only warns, because continuing is what brings the API back.
func guardRemaining(ctx context.Context, f *fleet.Fleet, p *plan.Plan) error {
	if len(kubeadmNodeNames(f)) == 0 {
		return nil
	}
	var found *kubeadm.Observed
	client, err := f.AnyAPI(ctx)
	if err == nil {
		found, err = kubeadm.Read(ctx, client)
	}
	if found == nil || err != nil {
		p.Warnings = append(p.Warnings, "kubeadm's settings are not compared with the file again: "+
			sanitize.Line(cmp.Or(err, errors.New("its ConfigMap is gone")).Error()))
		return nil
	}
	return guardSettings(ctx, f, found, p)
}

// guardSettings reads the settings of kubeadm's machines and compares them with the cluster file. It refuses a
// takeover that would end a setting which the file does not accept by name. It adds all other changes to p as warnings.
func guardSettings(ctx context.Context, f *fleet.Fleet, found *kubeadm.Observed, p *plan.Plan) error {
	machines := slices.DeleteFunc(slices.Clone(f.Machines), func(m *fleet.Machine) bool { return !m.FromKubeadm })
	failed := readMachines(ctx, f, machines, found)
	found.Facts, found.TakenOver = map[string]node.Facts{}, map[string]bool{}
	var errs []error
	for _, m := range f.Machines {
		found.Facts[m.Node.Name], found.TakenOver[m.Node.Name] = m.Facts, m.Facts.Cluster != ""
		if err := failed[m.Node.Name]; err != nil {
			errs = append(errs, fleet.UnfitError(m.Node.Name, "its settings cannot be read: "+sanitize.Line(err.Error()),
				"correct that on the machine: a takeover must know all that it would replace"))
		}
	}
	if err := errors.Join(errs...); err != nil {
		return err
	}
	findings := found.Compare(f.Cluster)
	if err := cmp.Or(kubeadm.Refused(findings), kubeadm.Unaccepted(findings, f.Cluster.AcceptLosses)); err != nil {
		return err
	}
	for _, finding := range findings {
		if finding.Loss != "" {
			finding.Remedy = "this ends, as accept_losses allows"
		}
		p.Warnings = append(p.Warnings, finding.String())
	}
	return nil
}
