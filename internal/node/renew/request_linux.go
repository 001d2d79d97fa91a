package renew

import (
	"bytes"
	"context"
	"errors"
	"os"
	"time"

	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/node/files"
	"github.com/slipway/slipway/internal/node/lock"
	"github.com/slipway/slipway/internal/node/machine"
	"github.com/slipway/slipway/internal/node/pods"
	"github.com/slipway/slipway/pki"
)

// errNotPrepared is the error of a machine that an earlier release has set up.
var errNotPrepared = errors.New("an earlier release of Slipway has set up this machine's certificates: " +
	"run slipway apply first. A cluster that was made by hand gets the renewal with its next upgrade of Kubernetes")

// All renews every certificate of m now, and returns their names. A control plane signs its own. A worker stores
// those of r, and restarts its kubelet. Its pods keep running.
func All(ctx context.Context, m machine.Machine, r node.RenewRequest) ([]string, error) {
	if r.Seeds != nil {
		return seedWorker(ctx, m, r.Seeds)
	}
	if !m.Exists(layout.Units + "/" + layout.RenewUnit + ".service") {
		return nil, errNotPrepared
	}
	return ControlPlane(ctx, m, Options{Lifetime: r.Lifetime, Now: time.Now(), Force: true})
}

func seedWorker(ctx context.Context, m machine.Machine, seeds map[string][]byte) (renewed []string, err error) {
	release, err := lock.Acquire(ctx, m)
	if err != nil {
		return nil, err
	}
	defer release()
	kubeconfig, err := os.ReadFile(m.Path(layout.KubeletConf))
	if err != nil {
		return nil, err
	}
	if !bytes.Contains(kubeconfig, []byte(pki.KubeletClientCurrent)) {
		return nil, errNotPrepared
	}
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
