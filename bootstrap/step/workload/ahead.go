package workload

import (
	"context"
	"slices"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/internal/base/event"
)

// NewGateAhead is [NewGate] for a node that must go down before the run changes an unfinished batch again. That change
// may be the repair of the batch's workloads, so the gate waits only for those that have a pod on this node. The batch
// stays unfinished.
func NewGateAhead(ctx context.Context, f *fleet.Fleet, node string) (*Gate, error) {
	c, earlier, err := observe(ctx, f, []string{node})
	if err != nil {
		return nil, err
	}
	if earlier == nil || earlier.covers([]string{node}) || countReady(c.nodes) == 0 {
		return NewGate(ctx, f, node)
	}
	baselines, boots, _, err := c.measure(ctx)
	if err != nil {
		return nil, err
	}
	// The baseline of a DaemonSet holds only for the nodes of its own batch.
	spread := slices.DeleteFunc(slices.Clone(baselines), func(b baseline) bool { return b.is("DaemonSet") })
	shared := &Gate{fleet: f, record: &record{Nodes: earlier.Nodes}}
	for _, b := range earlier.Workloads {
		if slices.ContainsFunc(spread, func(own baseline) bool { return own.workload == b.workload }) {
			shared.record.Workloads = append(shared.record.Workloads, b)
		}
	}
	err = f.RunStage("workloads", func(sink event.Sink) error { return shared.waitHealthy(ctx, sink) })
	if err != nil {
		return nil, err
	}
	earlier.merge(spread, nil)
	if err := earlier.save(ctx, c.client); err != nil {
		return nil, err
	}
	return &Gate{fleet: f, record: &record{Nodes: boots, Workloads: baselines}, ahead: true}, nil
}
