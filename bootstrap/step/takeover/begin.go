package takeover

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/state/journal"
	"github.com/slipway/slipway/bootstrap/step"
	"github.com/slipway/slipway/bootstrap/step/install"
	"github.com/slipway/slipway/components"
	"github.com/slipway/slipway/internal/base/wait"
	"github.com/slipway/slipway/internal/kubeadm"
	"github.com/slipway/slipway/internal/plan"
)

// BeginStep returns the step that starts or continues a takeover. It saves the objects that will be replaced, and
// lets Slipway's API servers access all kubelets.
func BeginStep(f *fleet.Fleet, in *components.Input) []plan.Step {
	return step.New("take-over", "kubeadm's objects are saved in the state directory",
		func(ctx context.Context) error { return begin(ctx, f, in) }, fleet.Names(f.ControlPlanes())...)
}

func begin(ctx context.Context, f *fleet.Fleet, in *components.Input) error {
	announce(f)
	if err := fleet.ForEach(f.ControlPlanes(), func(m *fleet.Machine) error { return restoreEtcd(ctx, m) }); err != nil {
		return err
	}
	// After an interruption, the only API server may still be restarting.
	if err := install.WaitStage(ctx, f, "take-over",
		wait.Condition{Name: "an API server is ready", Test: func(ctx context.Context) error {
			_, err := f.AnyAPI(ctx)
			return err
		}}); err != nil {
		return err
	}
	client, objects, err := apiObjects(ctx, f, in)
	if err != nil {
		return err
	}
	var kept journal.TakeOver
	found, err := f.Dir.Get(journal.TakeOverFile, &kept)
	if err != nil {
		return err
	}
	if !found || !kept.Unfinished {
		was, err := client.ListForeign(ctx, slices.Concat(objects, in.RetiredObjects()))
		if err != nil {
			return err
		}
		gone, err := kubeadm.FindLeftovers(ctx, client, f.Cluster.Network)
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

// restoreEtcd restores the manifest of m's etcd if a takeover was interrupted while etcd's data changed its owner. The
// manifest is kubeadm's, which runs etcd as root: root can read the data in either state.
func restoreEtcd(ctx context.Context, m *fleet.Machine) error {
	if m.Host == nil {
		return cmp.Or(m.ConnectErr, errors.New("there is no connection to the machine"))
	}
	return m.Agent.RestoreEtcdManifest(ctx)
}
