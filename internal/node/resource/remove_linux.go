package resource

import (
	"context"
	"fmt"

	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/node/firewall"
	"github.com/slipway/slipway/internal/node/inventory"
	"github.com/slipway/slipway/internal/node/selinux"
)

// Remove undoes the resource of e: it deletes what Slipway created, and restores what was there before. It is
// idempotent. gone is false if a directory stays because it is not empty.
func (p *Pass) Remove(ctx context.Context, e *inventory.Entry) (gone bool, err error) {
	kind, name := e.ID.Kind(), e.ID.Name()
	switch kind {
	case node.KindDir:
		return p.releaseDir(e, name)
	case node.KindFile, node.KindBinary:
		if err = p.releaseLayerCopy(name); err == nil {
			err = p.releaseFile(e, name)
		}
	case node.KindImage:
		err = p.releaseImage(ctx, name)
	case node.KindUnit:
		err = p.releaseUnit(ctx, e, name)
	case node.KindSysctl:
		err = p.releaseSysctl(e, name)
	case node.KindModule:
		err = p.releaseModule(name)
	case node.KindSELinuxModule:
		err = selinux.RemoveModule(ctx, p.Machine, name)
	case node.KindAccount:
		err = p.releaseAccount(ctx, e, name)
	case node.KindFirewall:
		err = firewall.Remove(ctx, p.Machine, node.FirewallTool(name))
	case node.KindMount:
		err = p.releaseMount(ctx, e)
	case node.KindSwap:
		err = p.releaseSwap(e)
	default:
		err = fmt.Errorf("this slipway knows no %q", kind)
	}
	return err == nil, err
}
