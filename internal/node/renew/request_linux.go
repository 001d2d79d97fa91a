package renew

import (
	"context"
	"time"

	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/node/files"
	"github.com/slipway/slipway/internal/node/lock"
	"github.com/slipway/slipway/internal/node/machine"
	"github.com/slipway/slipway/internal/node/pods"
	"github.com/slipway/slipway/pki"
)

// All renews every certificate of m now, and returns their names. A control plane signs its own. A worker stores
// those of r, and restarts its kubelet. Its pods keep running.
func All(ctx context.Context, m machine.Machine, r node.RenewRequest) ([]string, error) {
	if r.Seeds != nil {
		return seedWorker(ctx, m, r.Seeds)
	}
	return ControlPlane(ctx, m, Options{Lifetime: r.Lifetime, Now: time.Now(), Force: true})
}

func seedWorker(ctx context.Context, m machine.Machine, seeds map[string][]byte) (renewed []string, err error) {
	release, err := lock.Acquire(ctx, m)
	if err != nil {
		return nil, err
	}
	defer release()
	for _, leaf := range pki.Leaves() {
		if seed := seeds[leaf.Name]; seed != nil && leaf.RotatedOn(config.Worker) {
			if err := files.SeedKubeletCertificate(m.Path(leaf.Current), seed); err != nil {
				return renewed, err
			}
			renewed = append(renewed, leaf.Name)
		}
	}
	return renewed, pods.RestartKubelet(ctx, m)
}
