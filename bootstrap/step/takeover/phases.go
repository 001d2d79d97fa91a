package takeover

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/state/journal"
	"github.com/slipway/slipway/bootstrap/step/install"
	"github.com/slipway/slipway/components"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/wait"
	"github.com/slipway/slipway/internal/check/preflight"
	"github.com/slipway/slipway/internal/client/kube"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/kubeadm"
)

// Begin starts the takeover, or continues it. It saves the objects that will be replaced, and lets Slipway's API servers access all
// kubelets. It does nothing if no takeover is wanted.
func Begin(ctx context.Context, f *fleet.Fleet) error {
	if !f.TakingOver {
		return nil
	}
	announce(f)
	if err := fleet.Each(f.ControlPlanes(), func(m *fleet.Machine) error { return restoreEtcd(ctx, m) }); err != nil {
		return err
	}
	// After an interruption, the only API server may still be restarting.
	now := make(chan struct{})
	close(now)
	if err := install.WaitStage(ctx, f, "take-over", now, wait.Condition{Name: "an API server is ready", Test: func(ctx context.Context) error {
		_, err := f.AnyAPI(ctx)
		return err
	}}); err != nil {
		return err
	}
	client, objects, err := apiObjects(ctx, f)
	if err != nil {
		return err
	}
	var kept journal.TakeOver
	found, err := f.Dir.Get(journal.TakeOverFile, &kept)
	if err != nil {
		return err
	}
	if !found || !kept.Unfinished {
		was, err := client.Foreign(ctx, slices.Concat(objects, f.Input().Retired()))
		if err != nil {
			return err
		}
		gone, err := kubeadm.Leftovers(ctx, client, f.Cluster.Network)
		if err != nil {
			return err
		}
		kept = journal.TakeOver{Unfinished: true}
		for _, o := range append(was, gone.Objects()...) {
			kept.Replaced = append(kept.Replaced, o.Object)
		}
		if err := f.Dir.Put(journal.TakeOverFile, kept); err != nil {
			return err
		}
	}
	access := slices.DeleteFunc(objects, func(o *unstructured.Unstructured) bool {
		return o.GetKind() != "ClusterRoleBinding" || o.GetName() != components.KubeletClientBinding
	})
	return client.Apply(ctx, access)
}

// restoreEtcd puts back the manifest of m's etcd if a takeover was interrupted while etcd's data changed its owner. The manifest is
// kubeadm's, which runs etcd as root: root can read the data in either state.
func restoreEtcd(ctx context.Context, m *fleet.Machine) error {
	if m.Host == nil {
		return cmp.Or(m.Unreached, errors.New("there is no connection to the machine"))
	}
	return m.Agent.RestoreEtcdManifest(ctx)
}

// apiObjects returns a client, and the objects that Slipway manages.
func apiObjects(ctx context.Context, f *fleet.Fleet) (*kube.Client, []*unstructured.Unstructured, error) {
	client, err := f.AnyAPI(ctx)
	if err != nil {
		return nil, nil, err
	}
	objects, err := fleet.Objects(f)
	return client, objects, err
}

// convergeWorkers takes over the workers, one after the other. They come before the control planes: both old and new API servers trust the
// kubelets' new certificates, but new API servers do not trust the old ones.
func convergeWorkers(ctx context.Context, f *fleet.Fleet, machines []*fleet.Machine) error {
	for _, m := range machines {
		if m.Node.Role != config.Worker {
			continue
		}
		if err := f.EachStage("machines", []*fleet.Machine{m}, func(m *fleet.Machine, sink event.Sink) error { return convergeWorker(ctx, f, m, sink) }); err != nil {
			return err
		}
	}
	return nil
}

// convergeWorker takes over m, and waits until its pods are as healthy as before. Otherwise the only API server could stop while the
// kubelet still probes them, and their Services would have no endpoints until it is back.
func convergeWorker(ctx context.Context, f *fleet.Fleet, m *fleet.Machine, sink event.Sink) error {
	gate, err := install.Before(ctx, f, m, sink)
	if err != nil {
		return err
	}
	if err := m.Agent.Converge(ctx, m.State, sink); err != nil {
		return err
	}
	return gate.Pass(ctx, true, sink)
}

// adoptObjects makes Slipway the owner of the objects that kubeadm created and Slipway also has. It deletes the old agent of the pod
// network; what that has set up on the machines stays, and Slipway's agent uses it.
func adoptObjects(ctx context.Context, f *fleet.Fleet) error {
	if !f.TakingOver {
		return nil
	}
	return f.Stage("take-over", func(sink event.Sink) error {
		client, objects, err := apiObjects(ctx, f)
		if err != nil {
			return err
		}
		if err := client.Claim(ctx, objects); err != nil {
			return err
		}
		gone, err := kubeadm.Leftovers(ctx, client, f.Cluster.Network)
		if err != nil {
			return err
		}
		ctx, cancel := f.Within(ctx)
		defer cancel()
		var conditions []wait.Condition
		for _, g := range gone {
			if g.Kind != "DaemonSet" {
				continue
			}
			conditions = append(conditions, wait.Condition{Name: g.ID() + " is gone", Test: func(ctx context.Context) error {
				return client.DeleteDaemonSet(ctx, g.Namespace, g.Name)
			}})
		}
		return wait.Wait(ctx, sink, conditions...)
	})
}

// Finish does what must wait until all machines and objects are managed by Slipway. New pods get their network from it; Secrets are
// encrypted, which the old API servers could not have read; and kubeadm's ConfigMap is deleted, so that kubeadm no longer manages the
// cluster.
func Finish(ctx context.Context, f *fleet.Fleet) error {
	if !f.TakingOver {
		return nil
	}
	if err := adoptNetwork(ctx, f); err != nil {
		return err
	}
	if err := encryptSecrets(ctx, f); err != nil {
		return fmt.Errorf("seal Secrets: %w", err)
	}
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
	return install.WaitReady(ctx, f, "")
}

// encryptSecrets converges the control planes once more, now with encryption of Secrets.
func encryptSecrets(ctx context.Context, f *fleet.Fleet) error {
	cps := f.ControlPlanes()
	err := fleet.Each(cps, func(m *fleet.Machine) (err error) {
		m.Taken = false
		m.Facts, err = m.Agent.Facts(ctx, preflight.Asks(f.Cluster, m.Node))
		return err
	})
	if err != nil {
		return err
	}
	if err := fleet.Each(cps, func(m *fleet.Machine) error { return m.Compare(ctx) }); err != nil {
		return err
	}
	return convergeOneByOne(ctx, f, fleet.Changed(cps))
}
