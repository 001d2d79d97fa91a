package upgrade

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/state/declaration"
	"github.com/slipway/slipway/bootstrap/state/journal"
	"github.com/slipway/slipway/bootstrap/step"
	"github.com/slipway/slipway/bootstrap/step/rollout"
	"github.com/slipway/slipway/components"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/client/kube"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/config/kubeversion"
	"github.com/slipway/slipway/pki"
)

// Worker upgrades the machine that it runs on, the named worker of c, to the declared version. It needs only the rights of the machine's
// own kubelet: to cordon the node, evict its pods, and uncordon it. Interrupted, it is finished by running it again.
func Worker(ctx context.Context, c *config.Cluster, name string, sink event.Sink, timeout time.Duration) (u Progress, err error) {
	f, err := fleet.New(c, sink, fleet.Options{LocalNode: name, Timeout: timeout})
	if err != nil {
		return u, err
	}
	defer f.Close()
	r := New(f)
	m := f.DeclareLocal(c.Nodes[slices.IndexFunc(c.Nodes, func(n config.Node) bool { return n.Name == name })])
	if err := f.UseKubeletCredentials(ctx, m); err != nil {
		return u, err
	}
	if err := r.readDeclaration(ctx, r.fleet.KubeletAPI.Typed); err != nil {
		return u, err
	}
	live, err := r.fleet.KubeletAPI.Typed.CoreV1().Nodes().Get(ctx, name, metav1.GetOptions{})
	if err != nil {
		return u, fmt.Errorf("read this machine's Node: %w", err)
	}
	from := strings.TrimPrefix(live.Status.NodeInfo.KubeletVersion, "v")
	u.Version = r.fleet.Cluster.Kubernetes
	if r.declared == nil && !kubeversion.Older(from, u.Version) {
		u.Finished = true
		return u, nil
	}
	r.change = &journal.VersionChange{From: from, To: r.fleet.Cluster.Kubernetes, Begun: time.Now()}
	if err := r.guardControlPlanes(ctx); err != nil {
		return u, err
	}
	grown := *r.fleet.Cluster
	grown.Nodes = append(slices.Clone(r.fleet.Cluster.Nodes), m.Node)
	if r.fleet.Cluster, err = declaration.Complete(&grown); err != nil {
		return u, err
	}
	if u.Changed, err = r.changeWorker(ctx, m); err != nil {
		return u, err
	}
	if err := declaration.SaveHere(r.fleet); err != nil {
		return u, err
	}
	if live, err = r.fleet.KubeletAPI.Typed.CoreV1().Nodes().Get(ctx, name, metav1.GetOptions{}); err == nil {
		u.Cordoned = live.Spec.Unschedulable
	}
	return u, err
}

// guardControlPlanes refuses to upgrade a worker while an API server is older than its new kubelet would be, or does not answer.
// https://kubernetes.io/releases/version-skew-policy/#kubelet
func (r *Upgrade) guardControlPlanes(ctx context.Context) error {
	pair, err := os.ReadFile(components.KubeletClientCurrent)
	if err != nil {
		return err
	}
	behind := map[string]error{}
	for _, n := range r.fleet.Cluster.ControlPlanes() {
		client, err := kube.Connect(kube.Access{
			Server: fleet.APIURL(n.Address), CA: r.fleet.Certs.CA(pki.KubernetesCA).Cert, Cert: pair, Key: pair,
		})
		if err != nil {
			return err
		}
		at, err := client.Version(ctx)
		if err == nil && kubeversion.Older(at, r.change.To) {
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
	return exit.New(exit.Input, fmt.Sprintf("workers come after the control planes, and not all of those are at Kubernetes %s: %v", r.change.To, errors.Join(reasons...)),
		"slipway upgrade node on "+fleet.List(slices.Sorted(maps.Keys(behind)))+" first")
}

// changeWorker upgrades the worker as slipway apply would: images first, then it is drained, changed and awaited. If it fails, it is put back.
func (r *Upgrade) changeWorker(ctx context.Context, m *fleet.Machine) (changed bool, err error) {
	_, warnings, err := compareSelf(ctx, r.fleet)
	if err != nil {
		return false, err
	}
	for _, text := range warnings {
		fleet.Warn(r.fleet.Sink, text)
	}
	if len(m.Changes) == 0 { // an interrupted upgrade may have left it cordoned
		return false, r.fleet.KubeletAPI.Uncordon(ctx, m.Node.Name)
	}
	if err := rollout.Judge(ctx, r.fleet, r.rollout().GuardDisk, r.rollout().GuardBarePods); err != nil {
		return false, err
	}
	return true, step.Run(ctx, r.fleet, slices.Concat(
		aheadSteps(r.fleet),
		step.OnMachines(r.fleet, "workers", "drained, changed, Ready again, uncordoned", r.fleet.Machines, r.rollout().RollWorker),
	))
}
