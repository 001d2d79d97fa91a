package resource

import (
	"context"
	"fmt"

	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/node/inventory"
)

// Release puts the machine back to how it was before e. It is idempotent. gone is false where
// something of ours has to stay: a directory that is not empty.
func (p *Pass) Release(ctx context.Context, e *inventory.Entry) (gone bool, err error) {
	kind, name := e.ID.Kind(), e.ID.Name()
	switch kind {
	case node.KindDir:
		return p.releaseDir(e, name)
	case node.KindFile, node.KindBinary:
		err = p.releaseFile(e, name)
	case node.KindImage:
		err = p.releaseImage(ctx, name)
	case node.KindUnit:
		err = p.releaseUnit(ctx, e, name)
	case node.KindSysctl:
		err = p.releaseSysctl(e, name)
	case node.KindModule:
		err = p.releaseModule(name)
	case node.KindAccount:
		err = p.releaseAccount(ctx, e, name)
	case node.KindSwap:
		err = p.releaseSwap(e)
	default:
		err = fmt.Errorf("this slipway knows no %q", kind)
	}
	return err == nil, err
}
