package upgrade

import (
	"context"
	"slices"
	"time"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/step"
	"github.com/slipway/slipway/bootstrap/step/install"
	"github.com/slipway/slipway/internal/base/exit"
)

// ExtendWorker implements slipway certs extend on the worker f.LocalNode, with the credentials of its kubelet. It adopts
// the certificate of the Kubernetes CA that a control plane has published, and restarts the kubelet behind the usual
// gate. Pods keep running.
func (u *Upgrade) ExtendWorker(ctx context.Context) (result Extended, err error) {
	f, version := u.fleet, u.fleet.Cluster.Kubernetes
	m, err := fleet.ReachLocal(ctx, f)
	if err != nil {
		return result, err
	}
	if err := f.UseKubeletCredentials(ctx, m); err != nil {
		return result, err
	}
	if time.Now().After(f.Certs.CAsEnd()) {
		return result, exit.New(exit.Input, "this worker's CA has expired, and its kubelet's certificate with it",
			"on the control planes: slipway certs extend; then kubectl delete node "+m.Node.Name+
				" and slipway join-command on one, and the printed command here")
	}
	published, err := u.readExtension(ctx, f.KubeletAPI)
	if err != nil {
		return result, err
	}
	if err := u.readDeclaration(ctx, f.KubeletAPI.Typed); err != nil {
		return result, err
	}
	if published.Serial == 0 {
		return result, exit.New(exit.Input, "no control plane has extended the CAs yet",
			"run slipway certs extend on "+f.Cluster.ControlPlanes()[0].Name+" first")
	}
	if err := f.KubeletAPI.CheckNodeVersion(ctx, m.Node.Name, version); err != nil && u.declared != nil {
		return result, exit.Errorf(exit.Input, "an upgrade is unfinished, and this machine may be part of it: %w", err).
			WithRemedy("slipway upgrade node, which also brings the extended CA")
	}
	if err := u.declareWorker(m, version); err != nil {
		return result, err
	}
	_, warnings, err := compareSelf(ctx, f)
	if err != nil {
		return result, err
	}
	for _, text := range warnings {
		fleet.Warn(f.Sink, text)
	}
	result.Expires = f.Certs.CAsEnd()
	if result.Changed = len(m.Changes) > 0; result.Changed {
		err := step.Run(ctx, f, slices.Concat(payloadSteps(f),
			step.OnMachines(f, "workers", install.DescribeRestarts(m.Changes), f.Machines, u.rollout().RollWorker)))
		if err != nil {
			return result, err
		}
	}
	return result, markExtended(ctx, f.KubeletAPI, m.Node.Name, published.Serial)
}
