package agent

import (
	"context"

	"github.com/slipway/slipway/internal/node"
)

// RenewCertificates renews all certificates of the machine now, and returns their names. A worker's kubelet restarts.
func (a *Agent) RenewCertificates(ctx context.Context, r node.RenewRequest) (renewed []string, err error) {
	err = a.request(ctx, r, &renewed, "renew")
	return renewed, err
}
