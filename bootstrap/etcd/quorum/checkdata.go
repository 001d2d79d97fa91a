package quorum

import (
	"context"
	"fmt"
	"slices"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/internal/base/sanitize"
	"github.com/slipway/slipway/internal/node"
)

// ExplainMissingData returns the reason "has no data" if m has no etcd data, and otherwise "". It does not check whether etcd can
// start from the data.
func ExplainMissingData(ctx context.Context, m *fleet.Machine) (why string, err error) {
	if data, err := fleet.HasEtcdData(ctx, m); err != nil || data {
		return "", err
	}
	return "has no data", nil
}

// ExplainUnusable returns why the etcd member on m cannot start again: it has no data, its name is in givenUp, or etcd fails
// to start from a copy of the data. It returns "" if the member runs or can start, and if the copy could not be tested.
func ExplainUnusable(ctx context.Context, f *fleet.Fleet, m *fleet.Machine, givenUp []string) (why string, err error) {
	if why, err := ExplainMissingData(ctx, m); err != nil || why != "" {
		return why, err
	}
	if _, _, err := AskMember(ctx, f, m); err == nil {
		return "", nil
	}
	if slices.Contains(givenUp, m.Node.Name) {
		return "is given up", nil
	}
	s, err := CheckData(ctx, m)
	if err != nil || s.Broken == "" {
		return "", err
	}
	return "has data that etcd cannot start from (" + s.Broken + ")", nil
}

// CheckData examines the etcd data on m, without changing it. The result is kept in m.DataCheck, so a second call costs
// nothing.
func CheckData(ctx context.Context, m *fleet.Machine) (*node.EtcdCheck, error) {
	if m.DataCheck != nil {
		return m.DataCheck, nil
	}
	s, err := m.Agent.CheckEtcd(ctx)
	if err != nil {
		return nil, fmt.Errorf("look into its etcd data: %w", err)
	}
	s.Broken, s.Untried = sanitize.Line(s.Broken), sanitize.Line(s.Untried)
	m.DataCheck = &s
	return m.DataCheck, nil
}
