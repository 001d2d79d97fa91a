package rollout

import (
	"context"
	"fmt"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/step/install"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/config"
)

// RolloutError is a node that did not come through a change.
type RolloutError struct {
	name string
	err  error
	Back error // why it is not as before; nil when it is
	here bool  // the change is made on the machine itself
}

func (e *RolloutError) Error() string {
	if e.Back != nil {
		return fmt.Sprintf("%s: %v; and it could not be put back: %v", e.name, e.err, e.Back)
	}
	return fmt.Sprintf("%s: %v; it was put back to what it ran before, and the others are as they were", e.name, e.err)
}

// ExitCode is for exit.Code.
func (e *RolloutError) ExitCode() int {
	if e.PutBack() {
		return exit.Reverted
	}
	return 0
}

// PutBack reports whether the node is as it was before.
func (e *RolloutError) PutBack() bool { return e.Back == nil }

// Node is its name.
func (e *RolloutError) Node() string { return e.name }

func (e *RolloutError) Unwrap() []error { return []error{e.err, e.Back} }

// Remedy is the way on.
func (e *RolloutError) Remedy() string {
	switch {
	case e.here && e.Back != nil:
		return "journalctl -u kubelet and /var/log/pods show what it does; mend the cause and run the same command again, which goes on"
	case e.here:
		return "the cluster is served as before; mend the cause and run the same command again, which goes on"
	case e.Back != nil:
		return "slipway status shows what the cluster does without it; mend the cause in the file or on the machine and apply again"
	}
	return "the cluster is served as before; mend the cause and apply again, which goes on with this node, or go back: the file as it was, or for another version slipway rollback"
}

// conclude gives m the rest of its State or, where what came before failed with err, puts it back. Where this run was cut off, whoever
// goes on decides.
func conclude(ctx context.Context, f *fleet.Fleet, m *fleet.Machine, sink event.Sink, err error) error {
	switch {
	case err == nil:
		return m.Agent.Converge(ctx, m.State, sink)
	case ctx.Err() != nil:
		return err
	}
	return putBack(ctx, f, m, sink, err)
}

// putBack makes m what it was when it was last whole, and tells why.
func putBack(ctx context.Context, f *fleet.Fleet, m *fleet.Machine, sink event.Sink, why error) error {
	sink.Emit(event.Event{Kind: event.Warning, Message: "it did not come through, and is put back: " + why.Error()})
	back := m.Agent.Revert(ctx, sink)
	if back == nil && m.Node.Role == config.ControlPlane {
		back = install.WaitWhole(ctx, f, m, sink)
	}
	return &RolloutError{m.Node.Name, why, back, f.LocalNode != ""}
}
