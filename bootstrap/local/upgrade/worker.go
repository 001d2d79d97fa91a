package upgrade

import (
	"bytes"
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
	"github.com/slipway/slipway/bootstrap/local/join"
	"github.com/slipway/slipway/bootstrap/state/declaration"
	"github.com/slipway/slipway/bootstrap/state/journal"
	"github.com/slipway/slipway/bootstrap/step/rollout"
	"github.com/slipway/slipway/components"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/client/agent"
	"github.com/slipway/slipway/internal/client/kube"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/config/kubeversion"
	"github.com/slipway/slipway/pki"
)

// Worker upgrades the machine that it runs on, the named worker of c, to the declared version. It needs only the rights of the machine's
// own kubelet: to cordon the node, evict its pods, and uncordon it. Interrupted, it is finished by running it again.
func Worker(ctx context.Context, c *config.Cluster, name string, sink event.Sink, timeout time.Duration) (u Progress, err error) {
	r := New(&fleet.Fleet{Cluster: c, TrustedBundles: c.TrustedBundles, Sink: sink, Timeout: timeout, Here: name})
	defer r.Close()
	if r.Binary, err = agent.Self(); err != nil {
		return u, err
	}
	i := slices.IndexFunc(c.Nodes, func(n config.Node) bool { return n.Name == name })
	m := r.NewMachine(c.Nodes[i])
	m.UseThis()
	r.Machines = []*fleet.Machine{m}
	if err := useKubeletRights(ctx, r.Fleet, m); err != nil {
		return u, err
	}
	if err := r.readDeclaration(ctx, r.KubeletAPI.Typed); err != nil {
		return u, err
	}
	live, err := r.KubeletAPI.Typed.CoreV1().Nodes().Get(ctx, name, metav1.GetOptions{})
	if err != nil {
		return u, fmt.Errorf("read this machine's Node: %w", err)
	}
	from := strings.TrimPrefix(live.Status.NodeInfo.KubeletVersion, "v")
	u.Version = r.Cluster.Kubernetes
	if r.change == nil && !kubeversion.Older(from, u.Version) {
		u.Finished = true
		return u, nil
	}
	r.Change = &journal.VersionChange{From: from, To: r.Cluster.Kubernetes, Begun: time.Now()}
	if err := r.guardControlPlanes(ctx); err != nil {
		return u, err
	}
	grown := *r.Cluster
	grown.Nodes = append(slices.Clone(r.Cluster.Nodes), m.Node)
	if r.Cluster, err = declaration.Complete(&grown); err != nil {
		return u, err
	}
	if u.Changed, err = r.changeWorker(ctx, m); err != nil {
		return u, err
	}
	if err := declaration.SaveHere(r.Fleet); err != nil {
		return u, err
	}
	if live, err = r.KubeletAPI.Typed.CoreV1().Nodes().Get(ctx, name, metav1.GetOptions{}); err == nil {
		u.Cordoned = live.Spec.Unschedulable
	}
	return u, err
}

// useKubeletRights makes f use the API with the rights of this machine's kubelet. It refuses a kubelet whose certificates slipway apply manages.
func useKubeletRights(ctx context.Context, f *fleet.Fleet, m *fleet.Machine) error {
	const authority, config = layout.PKI + "/ca.crt", layout.KubeletConf
	files, err := fleet.Fetch(ctx, m, []string{authority, config})
	if err != nil {
		return err
	}
	if !bytes.Contains(files[config], []byte(components.KubeletClientCurrent)) {
		return exit.New(exit.Input, "slipway apply looks after this machine, which joined by itself before",
			`write kubernetes = "…" into the cluster's file and apply it`)
	}
	if f.Certs, err = pki.Trusted(files[authority]); err != nil {
		return err
	}
	if err := m.ReadOwner(ctx); err != nil {
		return err
	}
	if err := f.Certs.SetClusterID(m.Facts.Cluster); err != nil {
		return err
	}
	if f.KubeletAPI, err = join.KubeletClient(f, m); err != nil {
		return fmt.Errorf("use the rights of this machine's kubelet: %w", err)
	}
	return nil
}

// guardControlPlanes refuses to upgrade a worker while an API server is older than its new kubelet would be, or does not answer.
// https://kubernetes.io/releases/version-skew-policy/#kubelet
func (r *Upgrade) guardControlPlanes(ctx context.Context) error {
	pair, err := os.ReadFile(components.KubeletClientCurrent)
	if err != nil {
		return err
	}
	behind := map[string]error{}
	for _, n := range r.Cluster.ControlPlanes() {
		client, err := kube.Connect(kube.Access{
			Server: fleet.ApiURL(n.Address), CA: r.Certs.CA(pki.Kubernetes).Cert, Cert: pair, Key: pair,
		})
		if err != nil {
			return err
		}
		at, err := client.Version(ctx)
		if err == nil && kubeversion.Older(at, r.Change.To) {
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
	return exit.New(exit.Input, fmt.Sprintf("workers come after the control planes, and not all of those are at Kubernetes %s: %v", r.Change.To, errors.Join(reasons...)),
		"slipway upgrade node on "+fleet.List(slices.Sorted(maps.Keys(behind)))+" first")
}

// changeWorker upgrades the worker as slipway apply would: images first, then it is drained, changed and awaited. If it fails, it is put back.
func (r *Upgrade) changeWorker(ctx context.Context, m *fleet.Machine) (changed bool, err error) {
	if err := r.OpenBundle(); err != nil {
		return false, err
	}
	warnings, err := examine(ctx, r.Fleet)
	if err != nil {
		return false, err
	}
	for _, text := range warnings {
		r.Sink.Emit(event.Event{Kind: event.Warning, Message: text})
	}
	if len(m.Changes) == 0 { // an interrupted upgrade may have left it cordoned
		return false, r.KubeletAPI.Uncordon(ctx, m.Node.Name)
	}
	if err := rollout.Judge(ctx, r.Fleet, r.GuardDisk, r.GuardBarePods); err != nil {
		return false, err
	}
	if err := sendAhead(ctx, r.Fleet); err != nil {
		return false, err
	}
	return true, r.EachStage("workers", r.Machines, func(m *fleet.Machine, sink event.Sink) error { return r.RollWorker(ctx, m, sink) })
}
