package takeover

import (
	"context"
	"fmt"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/state/desired"
	"github.com/slipway/slipway/bootstrap/state/journal"
	"github.com/slipway/slipway/bootstrap/step"
	"github.com/slipway/slipway/bootstrap/step/install"
	"github.com/slipway/slipway/components"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/check/preflight"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/kubeadm"
	"github.com/slipway/slipway/internal/plan"
)

// FinishSteps returns the steps that must wait until Slipway manages all machines and objects. New pods get their
// network from Slipway's flannel. Secrets are encrypted, which the old API servers could not have read. Last, kubeadm's
// ConfigMap is deleted, so that kubeadm no longer manages the cluster.
func FinishSteps(f *fleet.Fleet, in *components.Input) []plan.Step {
	return slices.Concat(
		step.If(f.Cluster.Network.HasFlannel(),
			step.OnMachines(f, "network", "new pods get their network from Slipway's flannel",
				f.WithRole(config.ControlPlane, config.Worker),
				func(ctx context.Context, m *fleet.Machine, sink event.Sink) error {
					return m.Agent.AdoptNetwork(ctx, sink)
				})),
		step.New("encryption", "API servers begin to encrypt Secrets, one at a time", func(ctx context.Context) error {
			if err := encryptSecrets(ctx, f, in.Members); err != nil {
				return fmt.Errorf("seal Secrets: %w", err)
			}
			return nil
		}, fleet.Names(f.ControlPlanes())...),
		step.New("take-over", "kubeadm's ConfigMap is deleted", func(ctx context.Context) error {
			return finish(ctx, f, in)
		}),
	)
}

func finish(ctx context.Context, f *fleet.Fleet, in *components.Input) error {
	client, err := f.AnyAPI(ctx)
	if err != nil {
		return err
	}
	if err := client.DeleteConfigMap(ctx, metav1.NamespaceSystem, kubeadm.ConfigName); err != nil {
		return err
	}
	var kept journal.TakeOver
	if _, err := f.Dir.Get(journal.TakeOverFile, &kept); err != nil {
		return err
	}
	kept.Unfinished = false
	if err := f.Dir.Put(journal.TakeOverFile, kept); err != nil {
		return err
	}
	return install.WaitReady(ctx, f, in, "")
}

// encryptSecrets converges the control planes once more, now with encryption of Secrets.
func encryptSecrets(ctx context.Context, f *fleet.Fleet, entries map[string]components.EtcdEntry) error {
	planes := f.ControlPlanes()
	err := fleet.ForEach(planes, func(m *fleet.Machine) (err error) {
		m.FromKubeadm = false
		m.Facts, err = m.Agent.GatherFacts(ctx, preflight.FactsRequest(f.Cluster, m.Node))
		return err
	})
	if err != nil {
		return err
	}
	in, err := desired.Read(ctx, f, entries)
	if err != nil {
		return err
	}
	in.TakingOver = true
	if err := fleet.ForEach(planes, func(m *fleet.Machine) error { return desired.Compare(ctx, in, m) }); err != nil {
		return err
	}
	converge := func(m *fleet.Machine, sink event.Sink) error { return convergeControlPlane(ctx, f, m, sink) }
	for _, m := range fleet.WithChanges(planes) {
		if err := f.RunParallelStage("machines", []*fleet.Machine{m}, converge); err != nil {
			return err
		}
	}
	return nil
}
