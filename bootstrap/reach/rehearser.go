package reach

import (
	"context"

	"github.com/slipway/slipway/components"
	"github.com/slipway/slipway/internal/backup/verify"
	"github.com/slipway/slipway/internal/client/kube"
)

// Rehearser runs a copy of the control plane, to rehearse an upgrade. [verify.Rehearser] does that on this computer.
type Rehearser interface {
	Settings(ctx context.Context, o verify.Options, in *components.Input, old kube.StorageFormats) (obstacles []string, err error)
	Data(ctx context.Context, o verify.Options) (*verify.Report, error)
}
