package fleet

import (
	"context"
	"time"

	"github.com/slipway/slipway/components"
	"github.com/slipway/slipway/internal/check/preflight"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/pki"
)

// Diff sets m.State to wanted, and m.Changes to how the machine differs from it. It changes nothing on the machine.
func (m *Machine) Diff(ctx context.Context, wanted node.State) error {
	inSync := m.inSyncDigest
	m.State, m.inSyncDigest, m.Changes = wanted, "", nil
	digest, err := wanted.Digest()
	if err == nil && digest != inSync {
		m.Changes, err = m.Agent.Diff(ctx, wanted)
	}
	return err
}

// GatherFacts sets m.Facts and m.Skew. It gathers the facts that an apply needs: those for the preflight checks, and the
// certificates.
func (m *Machine) GatherFacts(ctx context.Context) error {
	return m.GatherSelectedFacts(ctx, m.factsRequest())
}

func (m *Machine) factsRequest() node.FactsRequest {
	ask := preflight.FactsRequest(m.fleet.Cluster, m.Node)
	ask.Certificates = pki.CertificatePaths(m.Node.Role)
	ask.Firewall = &node.FirewallRequest{
		Rules: components.FirewallRules(m.fleet.Cluster, m.Node), Unmanaged: m.fleet.Cluster.Firewall.Unmanaged,
	}
	if m.fleet.Cluster.Network.HasFlannel() {
		ask.Firewall.PodBridge = "cni0"
	}
	return ask
}

// GatherSelectedFacts sets m.Facts to the facts that the request selects, and m.Skew to the offset of the machine's clock.
func (m *Machine) GatherSelectedFacts(ctx context.Context, request node.FactsRequest) (err error) {
	asked := time.Now()
	if m.Facts, err = m.Agent.GatherFacts(ctx, request); err != nil {
		return err
	}
	m.compareClock(asked)
	return nil
}

// Observe gathers facts like [Machine.GatherFacts], and also has the machine check itself against its last state. If nothing
// has changed, the next [Machine.Diff] needs no request.
func (m *Machine) Observe(ctx context.Context) error {
	asked := time.Now()
	seen, err := m.Agent.Observe(ctx, m.factsRequest())
	if err == nil {
		m.Facts, m.inSyncDigest = seen.Facts, seen.InSyncDigest
		m.compareClock(asked)
	}
	return err
}

func (m *Machine) compareClock(asked time.Time) {
	// The machine has read its clock between the request and the response.
	earliest, latest := asked, time.Now()
	switch {
	case m.Facts.Time.Before(earliest):
		m.Skew = m.Facts.Time.Sub(earliest)
	case m.Facts.Time.After(latest):
		m.Skew = m.Facts.Time.Sub(latest)
	}
}
