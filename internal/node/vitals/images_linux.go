package vitals

import (
	"context"

	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/node/containerd"
	"github.com/slipway/slipway/internal/node/inventory"
	"github.com/slipway/slipway/internal/node/machine"
)

// missingImages returns the images that Slipway has imported and that containerd no longer has. No registry has them.
func missingImages(ctx context.Context, m machine.Machine) (missing []node.Change, _ error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	inv, err := inventory.Read(m)
	if err != nil {
		return nil, err
	}
	present, err := containerd.ImageDigests(ctx, m)
	if err != nil {
		return nil, err
	}
	for _, e := range inv.Entries {
		if e.ID.Kind() == node.KindImage && e.SHA256 != "" && present[e.ID.Name()] == "" {
			missing = append(missing, node.Change{ID: e.ID, Action: node.Create})
		}
	}
	return missing, nil
}
