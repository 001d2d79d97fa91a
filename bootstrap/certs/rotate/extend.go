package rotate

import (
	"context"
	"errors"
	"time"

	"github.com/slipway/slipway/bootstrap/apply"
	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/operation"
	"github.com/slipway/slipway/bootstrap/state/journal"
	"github.com/slipway/slipway/internal/plan"
	"github.com/slipway/slipway/pki"
)

// Extension is the plan of [Extend].
type Extension struct {
	operation.Plan
	Until time.Time `json:"until"` // the earliest end of a CA afterwards
}

// Extend returns the operation that signs the CAs again with their own keys, for the ca_lifetime of the cluster file, and
// gives all machines the new certificates. It also repairs a cluster whose CAs have expired. signed is as for
// [pki.Set.Extend].
func Extend(signed []byte) operation.Operation[*Extension] {
	return operation.Operation[*Extension]{Kind: operation.Extend, Plan: func(ctx context.Context, f *fleet.Fleet) (*Extension, error) {
		p, err := apply.Operation(keyOptions(operation.Extend, func(keys *pki.Set) error {
			_, err := keys.Extend(f.Cluster.PKI.CALifetime, signed, time.Now())
			if errors.Is(err, pki.ErrRotating) { // which the state directory did not know
				return journal.RotationError(f, keys.Rotation())
			}
			return err
		})).Plan(ctx, f)
		if err != nil {
			return nil, explainReverts(err)
		}
		e := &Extension{Plan: p.Plan, Until: f.Certs.CAsEnd()}
		if len(e.Steps) > 0 {
			e.Risks = append(e.Risks, plan.ExtendCAs.Says("The CAs will be valid until "+e.Until.UTC().Format(time.RFC3339))...)
		}
		e.Close = func(ctx context.Context, failed error) error {
			if p.Close != nil {
				failed = p.Close(ctx, failed)
			}
			if failed != nil {
				return failed
			}
			skipped := phase{p, f}.skippedError()
			return errors.Join(warnUnmanaged(ctx, f), skipped)
		}
		return e, nil
	}}
}

// warnUnmanaged warns of the nodes that an extension has not reached, because the file lacks them.
func warnUnmanaged(ctx context.Context, f *fleet.Fleet) error {
	unmanaged, err := findUnmanagedNodes(ctx, f)
	for _, d := range unmanaged {
		d.Why = "is not in the cluster file, and stops working when its former CA certificate ends"
		fleet.Warn(f.Sink, d.String())
	}
	return err
}
