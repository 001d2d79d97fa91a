package fleet

import (
	"context"
	"time"

	"github.com/slipway/slipway/components"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/check/preflight"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/pki"
)

// Changed are those of machines that differ from their state.
func Changed(machines []*Machine) []*Machine {
	var out []*Machine
	for _, m := range machines {
		if len(m.Changes) > 0 {
			out = append(out, m)
		}
	}
	return out
}

// CompareAll is what machines differ by from what they are to be now.
func CompareAll(ctx context.Context, f *Fleet) error {
	in := f.Input()
	return f.EachStage("diff", f.Machines, func(m *Machine, _ event.Sink) error { return m.compareWith(ctx, new(*in)) })
}

// Compare works out what m is to be, and how it differs.
func (m *Machine) Compare(ctx context.Context) error {
	return m.compareWith(ctx, m.fleet.Input())
}

// CompareJoined is compare on a machine of a cluster that is made by hand, whose workers' kubelets hold certificates of their own.
func (m *Machine) CompareJoined(ctx context.Context) error {
	in := m.fleet.Input()
	in.Joined = m.Node.Role == config.Worker
	return m.compareWith(ctx, in)
}

func (m *Machine) compareWith(ctx context.Context, in *components.Input) (err error) {
	if m.State, err = m.fleet.StateOf(in, m.Node); err != nil {
		return err
	}
	// One that was cut off is this cluster's already, and knows by itself whether it was another's before.
	m.State.TakeOver = m.Taken || m.fleet.TakingOver && m.Facts.Cluster != ""
	settled := m.settled
	m.settled, m.Changes = "", nil
	if digest, err := m.State.Digest(); err != nil || digest == settled {
		return err
	}
	m.Changes, err = m.Agent.Diff(ctx, m.State)
	return err
}

// Look asks one machine for the facts that an apply needs.
func (m *Machine) Look(ctx context.Context) error {
	return m.Ask(ctx, m.asks())
}

func (m *Machine) asks() node.Ask {
	ask := preflight.Asks(m.fleet.Cluster, m.Node)
	ask.Certificates = pki.CertificatePaths(m.Node.Role)
	return ask
}

// Ask gets the machine's facts and compares its clock.
func (m *Machine) Ask(ctx context.Context, ask node.Ask) (err error) {
	asked := time.Now()
	if m.Facts, err = m.Agent.Facts(ctx, ask); err != nil {
		return err
	}
	m.compareClock(asked)
	return nil
}

// Observe is Look for a machine that is compared next. If it is as it should be, that then takes no further command.
func (m *Machine) Observe(ctx context.Context) error {
	asked := time.Now()
	seen, err := m.Agent.Observe(ctx, m.asks())
	if err == nil {
		m.Facts, m.settled = seen.Facts, seen.Settled
		m.compareClock(asked)
	}
	return err
}

func (m *Machine) compareClock(asked time.Time) {
	// The machine reads its clock somewhere between question and answer.
	earliest, latest := asked, time.Now()
	switch {
	case m.Facts.Time.Before(earliest):
		m.Skew = m.Facts.Time.Sub(earliest)
	case m.Facts.Time.After(latest):
		m.Skew = m.Facts.Time.Sub(latest)
	}
}
