package resource

import (
	"context"

	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/node/inventory"
	"github.com/slipway/slipway/internal/node/selinux"
)

type selinuxModule struct{ *node.SELinuxModule }

func (s selinuxModule) diff(_ context.Context, p *Pass) (*node.Change, error) {
	installed, err := selinux.ReadModule(p.Machine, s.Name)
	switch {
	case err != nil || installed == s.CIL:
		return nil, err
	case installed == "":
		return &node.Change{Action: node.Create, After: s.CIL}, nil
	}
	return &node.Change{Action: node.Update, Before: installed, After: s.CIL}, nil
}

func (selinuxModule) claim(_ context.Context, _ *Pass, e *inventory.Entry) error {
	e.Created = true
	return nil
}

func (s selinuxModule) apply(ctx context.Context, p *Pass) error {
	return selinux.InstallModule(ctx, p.Machine, s.Name, s.CIL)
}
