package resource

import (
	"context"
	"fmt"
	"strings"

	"github.com/slipway/slipway/internal/node/inventory"
)

// Remove undoes the resource of e: it deletes what Slipway created, and restores what was there before. It is
// idempotent. gone is false if a directory stays because it is not empty.
func (p *Pass) Remove(ctx context.Context, e *inventory.Entry) (gone bool, err error) {
	kind, name, _ := strings.Cut(e.ID, " ")
	switch kind {
	case "dir":
		return p.releaseDir(e, name)
	case "file", "binary":
		err = p.releaseFile(e, name)
	case "image":
		err = p.releaseImage(ctx, name)
	case "unit":
		err = p.releaseUnit(ctx, e, name)
	case "sysctl":
		err = p.releaseSysctl(e, name)
	case "module":
		err = p.releaseModule(name)
	case "account":
		err = p.releaseAccount(ctx, e, name)
	case "swap":
		err = p.releaseSwap(e)
	default:
		err = fmt.Errorf("this slipway knows no %q", kind)
	}
	return err == nil, err
}
