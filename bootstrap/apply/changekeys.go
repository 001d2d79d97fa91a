package apply

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/operation"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/base/sanitize"
	"github.com/slipway/slipway/internal/plan"
	"github.com/slipway/slipway/pki"
)

// KeyChange makes an apply a phase of a key rotation, or an extension of the CAs. Such an apply refuses a cluster file
// with other changes, and needs every control plane. If a CA has expired, no other apply can run first. The rules of an
// ordinary apply then decide which control planes may be skipped.
type KeyChange struct {
	// Kind is operation.Rotate or operation.Extend. The run is recorded under that name.
	Kind operation.Kind
	// Change changes a copy of the cluster's newest keys. The machines then get those. nil leaves the keys as they are.
	Change func(*pki.Set) error
}

// changeKeys replaces the fleet's keys as the options say. The step of [rekey.PublishStep] saves them.
func (a *Apply) changeKeys(ctx context.Context) error {
	f, keys := a.fleet, a.options.Keys
	if keys == nil {
		return nil
	}
	if !a.history.log.HasState() {
		return exit.New(exit.Input, "the cluster has no record of an apply, so nothing was changed",
			"run slipway apply -f "+f.Cluster.File+" first")
	}
	a.caExpired = time.Now().After(f.Certs.CAsEnd())
	if err := fleet.ConnectErrors(f); err != nil && !a.caExpired {
		return errors.Join(err, exit.New(exit.Machine, "keys change only while every control plane answers",
			"bring it back, or take it out of the file and apply; nothing was changed"))
	}
	if keys.Change == nil {
		return nil
	}
	// An empty state directory must get the cluster's keys now. Later it would get the changed ones, even from a plan.
	if err := fleet.EnsureKeys(ctx, f, false); err != nil {
		return err
	}
	changed := f.Certs.Clone()
	if err := keys.Change(changed); err != nil {
		return err
	}
	a.unpublishedKeys = changed.Serial() != f.Certs.Serial()
	return f.UseKeys(changed)
}

// guardOnlyKeys refuses a [KeyChange] whose plan p does more than that. The pki block of the file may differ: it says how
// new keys are made. If a CA has expired, p may also finish what was applied last.
func (a *Apply) guardOnlyKeys(p *plan.Plan) error {
	if a.options.Keys == nil {
		return nil
	}
	other := slices.DeleteFunc(a.history.log.ChangedSettings(a.history.inputs), func(setting string) bool {
		return strings.HasPrefix(setting, "pki") && !strings.HasPrefix(setting, "pki.extra_sans")
	})
	for _, program := range p.Programs {
		if program.From != "" && !a.caExpired {
			other = append(other, "the image of "+program.Name)
		}
	}
	if (a.change != nil || a.takingOver || len(p.Members) > 0) && !a.caExpired {
		other = append(other, "an unfinished upgrade, takeover or change of etcd's members")
	}
	other = append(other, RisksBeyondRestarts(p)...)
	if len(other) == 0 {
		return nil
	}
	return exit.New(exit.Input, "the cluster differs from the file in more than its keys, so nothing was changed: "+
		strings.Join(sanitize.Lines(other, 10), ", "),
		"run slipway apply -f "+a.fleet.Cluster.File+" first, or use the file and the bundle that were last applied")
}
