package rotate

import (
	"context"
	"time"

	"github.com/slipway/slipway/bootstrap/apply"
	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/internal/plan"
	"github.com/slipway/slipway/pki"
)

// Extension describes an extension of the CAs.
type Extension struct {
	Until time.Time   `json:"until"` // the earliest end of a CA afterwards
	Steps []plan.Step `json:"steps"` // none if there is nothing to do
}

// PlanExtension returns what [Extend] would do. It changes nothing.
func PlanExtension(ctx context.Context, f *fleet.Fleet) (Extension, error) {
	return withExtension(ctx, f, func(*apply.Apply, *plan.Plan) error { return nil })
}

// Extend signs the CAs again with their own keys, for the ca_lifetime of the cluster file, and gives all machines the new
// certificates. It also repairs a cluster whose CAs have expired. Running it again completes an interrupted run.
func Extend(ctx context.Context, f *fleet.Fleet) (Extension, error) {
	return withExtension(ctx, f, func(a *apply.Apply, p *plan.Plan) error { return runWhole(ctx, a, p) })
}

func withExtension(ctx context.Context, f *fleet.Fleet, do func(*apply.Apply, *plan.Plan) error) (e Extension, err error) {
	err = withApply(ctx, f, extendCommand, func(keys *pki.Set) error {
		if r := keys.Rotation(); r.Phase != pki.NotRotating {
			return unfinishedError(r, f.Cluster)
		}
		_, err := keys.Extend(f.Cluster.PKI.CALifetime, time.Now())
		return err
	}, func(f *fleet.Fleet, a *apply.Apply, p *plan.Plan) error {
		e = Extension{Until: f.Certs.CAsEnd(), Steps: p.Steps}
		return do(a, p)
	})
	return e, err
}
