package resource

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/node/inventory"
	"github.com/slipway/slipway/internal/node/kernel"
	"github.com/slipway/slipway/internal/node/machine"
)

type module struct{ *node.Module }

func (mod module) diff(_ context.Context, p *Pass) (*node.Change, error) {
	k, err := kernel.Current(p.Machine)
	if err != nil {
		return nil, err
	}
	if mod.Host && k.Lacks(mod.Name) {
		return nil, fmt.Errorf("kernel %s has no such module: install it, or take it out of the host block", k.Release)
	}
	if !k.Has(mod.Name) {
		return &node.Change{Action: node.Create, After: "loaded"}, nil
	}
	if !k.Modular || k.BuiltIn(mod.Name) {
		return nil, nil
	}
	lines, err := p.readConf(modulesConf)
	if err != nil || slices.Contains(lines, mod.Name) {
		return nil, err
	}
	return &node.Change{Action: node.Update, Before: "loaded", After: "loaded", Reason: "not loaded on boot"}, nil
}

func (mod module) claim(_ context.Context, p *Pass, _ *inventory.Entry) error {
	return p.claimParents(modulesConf)
}

func (mod module) apply(ctx context.Context, p *Pass) error {
	k, err := kernel.Current(p.Machine)
	if err != nil {
		return err
	}
	if !k.Has(mod.Name) {
		if _, err := machine.Output(ctx, nil, "modprobe", "--", mod.Name); err != nil {
			return err
		}
	}
	return p.editConf(modulesConf, mod.Name, sameModule(mod.Name))
}

func sameModule(name string) func(string) bool {
	return func(line string) bool { return strings.TrimSpace(line) == name }
}

// releaseModule keeps the module loaded: something else may have come to need it.
func (p *Pass) releaseModule(name string) error {
	return p.editConf(modulesConf, "", sameModule(name))
}
