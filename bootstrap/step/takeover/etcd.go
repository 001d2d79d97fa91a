package takeover

import (
	"context"
	"errors"

	"github.com/slipway/slipway/bootstrap/reach"
	"github.com/slipway/slipway/bootstrap/step/install"
	"github.com/slipway/slipway/bootstrap/step/rollout"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/client/agent"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/node/call"
)

// failedManifestsDir keeps the manifest of a member that has failed, for the operator.
const failedManifestsDir = "failed"

// replaceEtcd gives m Slipway's etcd in place of kubeadm's static pod or Kubespray's service.
func replaceEtcd(ctx context.Context, roll *rollout.Rollout, m *reach.Machine, sink event.Sink) error {
	service, err := reach.ReadFiles(ctx, m, []string{layout.EtcdServiceEnv, node.StoppedEtcdServiceEnv})
	if err != nil {
		return err
	}
	if len(service) > 0 {
		return replaceEtcdService(ctx, roll.Via, m, sink)
	}
	// The API server serves while images are imported. A later run no longer reads m's settings from its manifest.
	if err := m.Converge(ctx, install.WithoutKubelet(install.WithoutPods(m.State)), sink); err != nil {
		return err
	}
	return roll.ReplaceEtcdFirst(ctx, m, sink)
}

// replaceEtcdService makes a static pod of Kubespray's member on m. The API server keeps running, since it knows
// all members. If the pod does not become healthy, the service gets the data back.
func replaceEtcdService(ctx context.Context, via *reach.Reach, m *reach.Machine, sink event.Sink) error {
	member := install.WithoutAPI(m.State)
	err := m.Converge(ctx, member, sink)
	if err == nil {
		err = install.WaitMember(ctx, m, member, install.GateTimeout(via), sink)
	}
	if err == nil || ctx.Err() != nil {
		return err
	}
	if again := putBack(ctx, via, m, sink); again != nil {
		return exit.Wrap(errors.Join(err, again)).WithRemedy("its member is down, and its data is in place: `slipway doctor` shows why. Then apply again")
	}
	return exit.Errorf(exit.Failed, "its member runs as %s again, because the static pod has failed: %w", layout.EtcdService, err).
		WithRemedy("remove the cause, and apply again")
}

func putBack(ctx context.Context, via *reach.Reach, m *reach.Machine, sink event.Sink) error {
	stop := node.StopRequest{Pods: []string{"etcd"}, AsideDir: failedManifestsDir, Grace: reach.StopGrace}
	if err := agent.Run(ctx, m.Agent, call.StopStaticPods, stop, sink); err != nil {
		return err
	}
	if err := restoreEtcd(ctx, m); err != nil {
		return err
	}
	return install.WaitMember(ctx, m, node.State{}, install.GateTimeout(via), sink)
}
