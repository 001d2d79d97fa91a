package resource

import (
	"context"

	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/node/firewall"
	"github.com/slipway/slipway/internal/node/inventory"
)

type firewallRules struct{ *node.Firewall }

func (f firewallRules) diff(ctx context.Context, p *Pass) (*node.Change, error) {
	return firewall.Diff(ctx, p.Machine, *f.Firewall)
}

// claim notes nothing, because each rule carries Slipway's name.
func (firewallRules) claim(context.Context, *Pass, *inventory.Entry) error { return nil }

func (f firewallRules) apply(ctx context.Context, p *Pass) error {
	return firewall.Apply(ctx, p.Machine, *f.Firewall)
}
