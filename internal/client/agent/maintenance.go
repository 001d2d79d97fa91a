package agent

import (
	"context"

	"github.com/slipway/slipway/internal/node"
)

// StartJob starts the operator's command on the machine, apart from the connection. A job with the same ID never runs
// twice.
func (a *Agent) StartJob(ctx context.Context, job node.JobRequest) error {
	return a.send(ctx, job, "start-job")
}

// MaintenanceStatus returns the machine's boot, and the parts that ask selects. It changes nothing.
func (a *Agent) MaintenanceStatus(
	ctx context.Context, ask node.MaintenanceRequest,
) (s node.MaintenanceStatus, err error) {
	err = a.request(ctx, ask, &s, "maintenance")
	return s, err
}

// Reboot asks the machine to reboot, and does not wait. The connection may break before the answer. It is idempotent.
func (a *Agent) Reboot(ctx context.Context, r node.RebootRequest) error {
	return a.send(ctx, r, "end-boot")
}
