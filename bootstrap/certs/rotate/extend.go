package rotate

import (
	"context"
	"errors"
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
func PlanExtension(ctx context.Context, f *fleet.Fleet, signed []byte) (Extension, error) {
	return withExtension(ctx, f, signed, func(*fleet.Fleet, *apply.Apply, *plan.Plan) error { return nil })
}

// Extend signs the CAs again with their own keys, for the ca_lifetime of the cluster file, and gives all machines the new
// certificates. It also repairs a cluster whose CAs have expired. Running it again completes an interrupted run.
// signed is as for [pki.Set.Extend].
func Extend(ctx context.Context, f *fleet.Fleet, signed []byte) (Extension, error) {
	return withExtension(ctx, f, signed, func(f *fleet.Fleet, a *apply.Apply, p *plan.Plan) error {
		if err := a.Run(ctx, p); err != nil {
			return err
		}
		unmanaged, err := findUnmanagedNodes(ctx, f)
		for _, d := range unmanaged {
			d.Why = "is not in the cluster file, and stops working when its former CA certificate ends"
			fleet.Warn(f.Sink, d.String())
		}
		return errors.Join(err, skippedError(a))
	})
}

func withExtension(
	ctx context.Context, f *fleet.Fleet, signed []byte, do func(*fleet.Fleet, *apply.Apply, *plan.Plan) error,
) (e Extension, err error) {
	err = withApply(ctx, f, extendCommand, func(keys *pki.Set) error {
		_, err := keys.Extend(f.Cluster.PKI.CALifetime, signed, time.Now())
		if errors.Is(err, pki.ErrRotating) {
			return unfinishedError(keys.Rotation(), f.Cluster)
		}
		return err
	}, func(f *fleet.Fleet, a *apply.Apply, p *plan.Plan) error {
		e = Extension{Until: f.Certs.CAsEnd(), Steps: p.Steps}
		return do(f, a, p)
	})
	return e, err
}
