package disruption

import (
	"context"
	"fmt"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/step/install"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/config"
)

// NodeError is the error about a node that failed during its change, and that Slipway has tried to revert.
type NodeError struct {
	name      string
	err       error
	RevertErr error // why the revert failed; nil if it succeeded
	local     bool  // the change is made on the machine itself
}

func (e *NodeError) Error() string {
	if e.RevertErr != nil {
		return fmt.Sprintf("%s: %v; and it could not be put back: %v", e.name, e.err, e.RevertErr)
	}
	return fmt.Sprintf("%s: %v; it was put back to what it ran before, and the others are as they were", e.name, e.err)
}

// ExitCode returns [exit.Reverted] if the node was reverted, and otherwise 0.
func (e *NodeError) ExitCode() int {
	if e.Reverted() {
		return exit.Reverted
	}
	return 0
}

// Reverted reports whether the node was reverted successfully.
func (e *NodeError) Reverted() bool { return e.RevertErr == nil }

// Node returns the name of the node.
func (e *NodeError) Node() string { return e.name }

func (e *NodeError) Unwrap() []error { return []error{e.err, e.RevertErr} }

// Remedy returns what the user should do next.
func (e *NodeError) Remedy() string {
	switch {
	case e.local && e.RevertErr != nil:
		return "journalctl -u kubelet and /var/log/pods show what it does; " +
			"mend the cause and run the same command again, which goes on"
	case e.local:
		return "the cluster is served as before; mend the cause and run the same command again, which goes on"
	case e.RevertErr != nil:
		return "slipway status shows what the cluster does without it; " +
			"mend the cause in the file or on the machine and apply again"
	}
	return "the cluster is served as before; mend the cause and apply again, which goes on with this node, " +
		"or go back: the file as it was, or for another version slipway rollback"
}

// commitOrRevert converges m to its complete state if err is nil, and otherwise reverts m. After an interruption it
// only returns err, and the next run decides.
func commitOrRevert(ctx context.Context, f *fleet.Fleet, m *fleet.Machine, sink event.Sink, err error) error {
	switch {
	case err == nil:
		return m.Agent.Converge(ctx, m.State, sink)
	case ctx.Err() != nil:
		return err
	}
	return revert(ctx, f, m, sink, err)
}

// revert returns m to its last complete state. The result is always a [*NodeError] that wraps why.
func revert(ctx context.Context, f *fleet.Fleet, m *fleet.Machine, sink event.Sink, why error) error {
	sink.Emit(event.Event{Kind: event.Warning, Message: "it did not come through, and is put back: " + why.Error()})
	back := m.Agent.Revert(ctx, sink)
	if back == nil && m.Node.Role == config.ControlPlane {
		back = install.WaitEtcdAndAPIServer(ctx, f, m, sink)
	}
	return &NodeError{m.Node.Name, why, back, f.LocalNode != ""}
}
