package upgrade

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/state/declaration"
	"github.com/slipway/slipway/bootstrap/state/journal"
	"github.com/slipway/slipway/bootstrap/step"
	"github.com/slipway/slipway/bootstrap/step/rollout"
	"github.com/slipway/slipway/bootstrap/step/workload"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/config/kubeversion"
)

// Worker implements slipway upgrade node on the worker f.LocalNode. It drains this machine, upgrades it to the declared
// version, and uncordons it, all with the kubelet's credentials. It refuses while an API server is older than that
// version. Running it again finishes an interrupted upgrade.
func (u *Upgrade) Worker(ctx context.Context) (progress Progress, err error) {
	f, name := u.fleet, u.fleet.LocalNode
	m := f.DeclareLocal(f.Cluster.Nodes[slices.IndexFunc(f.Cluster.Nodes, func(n config.Node) bool { return n.Name == name })])
	if err := f.UseKubeletCredentials(ctx, m); err != nil {
		return progress, err
	}
	if err := u.readDeclaration(ctx, u.fleet.KubeletAPI.Typed); err != nil {
		return progress, err
	}
	live, err := u.fleet.KubeletAPI.Typed.CoreV1().Nodes().Get(ctx, name, metav1.GetOptions{})
	if err != nil {
		return progress, fmt.Errorf("read this machine's Node: %w", err)
	}
	from := strings.TrimPrefix(live.Status.NodeInfo.KubeletVersion, "v")
	progress.Version = u.fleet.Cluster.Kubernetes
	if u.declared == nil && !kubeversion.Older(from, progress.Version) {
		progress.Finished = true
		return progress, nil
	}
	u.change = &journal.VersionChange{From: from, To: u.fleet.Cluster.Kubernetes, Begun: time.Now()}
	if err := u.guardControlPlanes(ctx); err != nil {
		return progress, err
	}
	if err := u.declareWorker(m, u.change.To); err != nil {
		return progress, err
	}
	gate, err := workload.NewSelfGate(ctx, f)
	if err != nil {
		return progress, err
	}
	if progress.Changed, err = u.changeWorker(ctx, m); err != nil {
		return progress, err
	}
	if err := declaration.SaveLocal(u.fleet); err != nil {
		return progress, err
	}
	if live, err = u.fleet.KubeletAPI.Typed.CoreV1().Nodes().Get(ctx, name, metav1.GetOptions{}); err != nil {
		return progress, err
	}
	if progress.Cordoned = live.Spec.Unschedulable; progress.Cordoned { // its pods cannot come back yet
		return progress, nil
	}
	return progress, gate.Pass(ctx, f.Sink)
}

// declareWorker adds the worker m to the fleet's copy of the declaration, which has no workers, and sets its version.
func (u *Upgrade) declareWorker(m *fleet.Machine, version string) (err error) {
	grown := *u.fleet.Cluster
	grown.Nodes, grown.Kubernetes = append(slices.Clone(grown.Nodes), m.Node), version
	u.fleet.Cluster, err = declaration.Complete(&grown)
	return err
}

// guardControlPlanes refuses to upgrade a worker while an API server is older than its new kubelet would be, or does
// not answer. https://kubernetes.io/releases/version-skew-policy/#kubelet
func (u *Upgrade) guardControlPlanes(ctx context.Context) error {
	behind := map[string]error{}
	for _, n := range u.fleet.Cluster.ControlPlanes() {
		client, err := u.fleet.KubeletClientAt(fleet.APIURL(n.Address))
		if err != nil {
			return err
		}
		at, err := client.Version(ctx)
		if err == nil && kubeversion.Older(at, u.change.To) {
			err = fmt.Errorf("its API server is of %s", at)
		}
		if err != nil {
			behind[n.Name] = err
		}
	}
	if len(behind) == 0 {
		return nil
	}
	var reasons []error
	for _, name := range slices.Sorted(maps.Keys(behind)) {
		reasons = append(reasons, fleet.NodeError(name, behind[name]))
	}
	return exit.New(exit.Input, fmt.Sprintf("workers come after the control planes, and not all of those are at Kubernetes %s: %v", u.change.To, errors.Join(reasons...)),
		"slipway upgrade node on "+fleet.JoinWithAnd(slices.Sorted(maps.Keys(behind)))+" first")
}

// changeWorker upgrades m as slipway apply would: it sends images, drains, changes and waits. A worker that fails is
// reverted.
func (u *Upgrade) changeWorker(ctx context.Context, m *fleet.Machine) (changed bool, err error) {
	_, warnings, err := compareSelf(ctx, u.fleet)
	if err != nil {
		return false, err
	}
	for _, text := range warnings {
		fleet.Warn(u.fleet.Sink, text)
	}
	if len(m.Changes) == 0 { // an interrupted upgrade may have left it cordoned
		return false, u.fleet.KubeletAPI.Uncordon(ctx, m.Node.Name)
	}
	if err := rollout.RunChecks(ctx, u.fleet, u.rollout().CheckDiskSpace, u.rollout().CheckBarePods); err != nil {
		return false, err
	}
	return true, step.Run(ctx, u.fleet, slices.Concat(
		payloadSteps(u.fleet),
		step.OnMachines(u.fleet, "workers", "drained, changed, Ready again, uncordoned", u.fleet.Machines,
			u.rollout().RollWorker),
	))
}
