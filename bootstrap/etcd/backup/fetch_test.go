package backup

import (
	"context"

	"github.com/slipway/slipway/bootstrap/fleet"
)

// newest returns the backup that an undelete tries first, or "", and those that it tries next.
func newest(ctx context.Context, f *fleet.Fleet, archives []Archive) (name string, older []string, _ error) {
	names, err := candidates(ctx, f, archives)
	if len(names) == 0 {
		return "", nil, err
	}
	return names[0], names[1:], nil
}
