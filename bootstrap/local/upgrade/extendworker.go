package upgrade

import (
	"context"
	"slices"
	"time"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/operation"
	"github.com/slipway/slipway/bootstrap/step"
	"github.com/slipway/slipway/bootstrap/step/install"
	"github.com/slipway/slipway/internal/base/exit"
)

// planWorkerExtension plans slipway certs extend on the worker f.LocalNode, with the credentials of its kubelet. It adopts
// the certificate of the Kubernetes CA that a control plane has published, and restarts the kubelet behind the usual
// gate. Pods keep running.
func (u *Upgrade) planWorkerExtension(ctx context.Context, p *operation.Result[Extended]) error {
	f, version := u.fleet, u.fleet.Cluster.Kubernetes
	m, err := fleet.ReachLocal(ctx, f)
	if err != nil {
		return err
	}
	if err := f.UseKubeletCredentials(ctx, m); err != nil {
		return err
	}
	if time.Now().After(f.Certs.CAsEnd()) {
		return exit.New(exit.Input, "this worker's CA has expired, and its kubelet's certificate with it",
			"on the control planes: slipway certs extend; then kubectl delete node "+m.Node.Name+
				" and slipway join-command on one, and the printed command here")
	}
	published, err := u.readExtension(ctx, f.KubeletAPI)
	if err != nil {
		return err
	}
	if err := u.readDeclaration(ctx, f.KubeletAPI.Typed); err != nil {
		return err
	}
	if published.Serial == 0 {
		return exit.New(exit.Input, "no control plane has extended the CAs yet",
			"run slipway certs extend on "+f.Cluster.ControlPlanes()[0].Name+" first")
	}
	if err := f.KubeletAPI.CheckNodeVersion(ctx, m.Node.Name, version); err != nil && u.declared != nil {
		return exit.Errorf(exit.Input, "an upgrade is unfinished, and this machine may be part of it: %w", err).
			WithRemedy("slipway upgrade node, which also brings the extended CA")
	}
	if err := u.declareWorker(m, version); err != nil {
		return err
	}
	if _, p.Warnings, err = compareSelf(ctx, f); err != nil {
		return err
	}
	p.Value = Extended{Expires: f.Certs.CAsEnd(), Changed: len(m.Changes) > 0}
	p.Steps = step.Unlocked(slices.Concat(
		step.If(p.Value.Changed, slices.Concat(payloadSteps(f),
			step.OnMachines(f, "workers", install.DescribeRestarts(m.Changes), f.Machines, u.rollout().Roll))),
		step.New("record", "its Node shows that it has the certificates", func(ctx context.Context) error {
			return markExtended(ctx, f.KubeletAPI, m.Node.Name, published.Serial)
		}),
	))
	return nil
}
