package lock

import (
	"context"
	"errors"
	"time"

	"k8s.io/apimachinery/pkg/util/wait"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/base/sanitize"
	"github.com/slipway/slipway/internal/client/host"
	"github.com/slipway/slipway/internal/node"
)

// While no API server answers, the note on the control planes serves as the Lease of an apply. Its operator renews it,
// and any operator may take it over after node.ApplyTimeout.

// renewInterval is how often the note of an apply is renewed, and how often another operator tries to take it over.
const renewInterval = node.ApplyTimeout / 6

// renewOnMachines renews the note on each machine until ctx ends.
func renewOnMachines(ctx context.Context, machines []*fleet.Machine) {
	for _, m := range machines {
		h := m.Host
		go func() {
			defer exit.OnPanic()
			wait.UntilWithContext(ctx, func(ctx context.Context) {
				// After a failure another operator may take over. The machine then refuses this run's next change.
				_ = h.Run(ctx, host.Command{Args: []string{"touch", "-c", node.OperationFile}, Root: true})
			}, renewInterval)
		}()
	}
}

// takeOverApply waits until another operator's note has timed out, and replaces it. It fails if the note is renewed.
func takeOverApply(ctx context.Context, f *fleet.Fleet, other node.Operation) error {
	for end := time.Now().Add(node.ApplyTimeout + renewInterval); ; {
		err := LockMachines(ctx, f)
		if err == nil {
			f.Operation().Unfinished = true
		}
		if !errors.Is(err, ErrHeld) || time.Now().After(end) {
			return err
		}
		f.Sink.Emit(event.Event{Kind: event.Waiting, Stage: "turn", Subject: "turn",
			Message: sanitize.Line(other.String()) + " is running, or was interrupted less than a minute ago"})
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-time.After(renewInterval):
		}
	}
}
