package fleet

import (
	"context"
	"time"

	"github.com/slipway/slipway/internal/check/preflight"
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

// Diff sets m.State to wanted, and m.Changes to how the machine differs from it. It changes nothing on the machine.
func (m *Machine) Diff(ctx context.Context, wanted node.State) error {
	settled := m.settled
	m.State, m.settled, m.Changes = wanted, "", nil
	digest, err := wanted.Digest()
	if err == nil && digest != settled {
		m.Changes, err = m.Agent.Diff(ctx, wanted)
	}
	return err
}

// Look asks one machine for the facts that an apply needs.
func (m *Machine) Look(ctx context.Context) error {
	return m.Ask(ctx, m.asks())
}

func (m *Machine) asks() node.FactsRequest {
	ask := preflight.FactsRequest(m.fleet.Cluster, m.Node)
	ask.Certificates = pki.CertificatePaths(m.Node.Role)
	return ask
}

// Ask gets the machine's facts and compares its clock.
func (m *Machine) Ask(ctx context.Context, ask node.FactsRequest) (err error) {
	asked := time.Now()
	if m.Facts, err = m.Agent.GatherFacts(ctx, ask); err != nil {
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
		m.Facts, m.settled = seen.Facts, seen.InSyncDigest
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
