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
	"github.com/slipway/slipway/internal/plan"
)

// planWorker plans slipway upgrade node on a worker. It drains this machine, upgrades it to the declared version, and
// uncordons it, all with the kubelet's credentials. It refuses while an API server is older than that version.
func (u *Upgrade) planWorker(ctx context.Context, p *Plan) error {
	progress := &p.Value
	f, name := u.fleet, u.fleet.LocalNode
	m := f.DeclareLocal(f.Cluster.Nodes[slices.IndexFunc(f.Cluster.Nodes, func(n config.Node) bool { return n.Name == name })])
	if err := f.UseKubeletCredentials(ctx, m); err != nil {
		return err
	}
	if err := u.readDeclaration(ctx, u.fleet.KubeletAPI.Typed); err != nil {
		return err
	}
	live, err := u.fleet.KubeletAPI.Typed.CoreV1().Nodes().Get(ctx, name, metav1.GetOptions{})
	if err != nil {
		return fmt.Errorf("read this machine's Node: %w", err)
	}
	from := strings.TrimPrefix(live.Status.NodeInfo.KubeletVersion, "v")
	progress.Version = u.fleet.Cluster.Kubernetes
	if u.declared == nil && !kubeversion.Older(from, progress.Version) {
		progress.Finished = true
		return nil
	}
	u.change = &journal.VersionChange{From: from, To: u.fleet.Cluster.Kubernetes, Begun: time.Now()}
	if err := u.guardControlPlanes(ctx); err != nil {
		return err
	}
	if err := u.declareWorker(m, u.change.To); err != nil {
		return err
	}
	if _, p.Warnings, err = compareSelf(ctx, f); err != nil {
		return err
	}
	progress.Changed = len(m.Changes) > 0
	p.Steps = u.workerSteps(m, progress)
	if !progress.Changed {
		return nil
	}
	return rollout.RunChecks(ctx, f, u.rollout().CheckDiskSpace, u.rollout().CheckBarePods)
}

// workerSteps upgrade m as slipway apply would. A worker that fails is reverted. A kubelet may not take the lock.
func (u *Upgrade) workerSteps(m *fleet.Machine, progress *Progress) []plan.Step {
	f, name := u.fleet, m.Node.Name
	var gate *workload.SelfGate
	change := slices.Concat(payloadSteps(f),
		step.OnMachines(f, "workers", "drained, changed, Ready again, uncordoned", f.Machines, u.rollout().Roll))
	if len(m.Changes) == 0 { // an interrupted upgrade may have left it cordoned
		change = step.New("uncordon", "it takes pods again", func(ctx context.Context) error { return f.KubeletAPI.Uncordon(ctx, name) }, name)
	}
	return step.Unlocked(slices.Concat(
		step.New("measure", "its workloads are noted", func(ctx context.Context) (err error) {
			gate, err = workload.NewSelfGate(ctx, f)
			return err
		}),
		change,
		step.New("workloads", "the new version is saved, and its workloads are available as before", func(ctx context.Context) error {
			if err := declaration.SaveLocal(f); err != nil {
				return err
			}
			live, err := f.KubeletAPI.Typed.CoreV1().Nodes().Get(ctx, name, metav1.GetOptions{})
			if err != nil {
				return err
			}
			if progress.Cordoned = live.Spec.Unschedulable; progress.Cordoned { // its pods cannot come back yet
				return nil
			}
			return gate.Pass(ctx, f.Sink)
		}),
	))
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
