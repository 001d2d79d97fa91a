package clean

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"

	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/node/kernel"
	"github.com/slipway/slipway/internal/node/machine"
	"github.com/slipway/slipway/internal/node/resource"
)

func restoreSysctls(p *resource.Pass) error {
	var errs []error
	for key, was := range p.Inventory.Found.Sysctls {
		got, err := kernel.ReadParameter(p.Machine, key)
		if err != nil || got == was {
			continue // gone with its module or interface
		}
		if err := kernel.WriteParameter(p.Machine, key, was); err != nil && !errors.Is(err, os.ErrPermission) {
			errs = append(errs, fmt.Errorf("set %s back to %s: %w", key, was, err))
		}
	}
	return errors.Join(errs...)
}

// restoreUnits makes systemd forget our unit files, and starts what ran before under the same names.
func restoreUnits(ctx context.Context, p *resource.Pass) error {
	var again []string
	ours := false
	for _, e := range p.Inventory.Entries {
		ours = ours || e.ID.Kind() == node.KindUnit
		if e.ID.Kind() == node.KindUnit && strings.Contains(e.Before, "active") {
			again = append(again, e.ID.Name())
		}
	}
	if !ours {
		return nil
	}
	if err := p.ReloadUnits(ctx); err != nil || len(again) == 0 {
		return err
	}
	_, err := machine.Output(ctx, nil, append([]string{"systemctl", "start", "--"}, again...)...)
	return err
}
