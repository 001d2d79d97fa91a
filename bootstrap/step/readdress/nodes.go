package readdress

import (
	"context"
	"errors"
	"maps"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/state/keys"
	"github.com/slipway/slipway/bootstrap/step"
	"github.com/slipway/slipway/bootstrap/step/install"
	"github.com/slipway/slipway/distro/kube/issued"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/base/wait"
	"github.com/slipway/slipway/internal/client/kube"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/plan"
)

// Workers returns the workers that a move has cut off from the cluster: they have moved themselves, or the API has
// moved away from them. They cannot be drained, and their health says nothing until all of them are changed.
func (v Moves) Workers() []*fleet.Machine {
	if !v.Any() {
		return nil
	}
	planes := len(v.ControlPlanes())
	all := planes == len(v.fleet.Cluster.ControlPlanes())
	return slices.DeleteFunc(v.fleet.WithRole(config.Worker), func(m *fleet.Machine) bool {
		follows := all || planes > 0 && getsNewEndpoint(m)
		return m.Facts.Cluster == "" || !v.has(m) && !follows
	})
}

func getsNewEndpoint(m *fleet.Machine) bool {
	return slices.ContainsFunc(m.Changes, func(c node.Change) bool {
		return c.ID == node.KindFile.ID(layout.KubeletConf)
	})
}

// OnlyWorkers reports whether only workers move, and the endpoint stays. [Moves.NodeSteps] need no other step then, and
// should come first: the others may depend on pods of these workers, such as admission webhooks.
func (v Moves) OnlyWorkers() bool {
	return !slices.ContainsFunc(v.Machines(), func(m *fleet.Machine) bool {
		return m.Node.Role != config.Worker || getsNewEndpoint(m)
	})
}

// NodeSteps returns the steps that change [Moves.Workers], restart the pods that know former addresses, and call commit
// to record the new ones. Unless [Moves.OnlyWorkers], the API must have the cluster's objects by then.
func (v Moves) NodeSteps(commit func() error) []plan.Step {
	if !v.Any() {
		return nil
	}
	f, workers := v.fleet, v.Workers()
	return slices.Concat(
		install.SendStep(f, fleet.WithChanges(workers)),
		step.OnMachines(f, "move-workers", "changed at once, since they are cut off from the cluster",
			fleet.WithChanges(workers),
			func(ctx context.Context, m *fleet.Machine, sink event.Sink) error {
				// A kubelet that has not reached the API would keep its old load balancer running.
				if pods := install.ChangedPods(m.Changes); len(pods) > 0 {
					if err := m.StopPods(ctx, sink, pods...); err != nil {
						return err
					}
				}
				return m.Agent.Converge(ctx, m.State, sink)
			}),
		step.OnMachines(f, "host-pods", "pods in the host's network restart", slices.Concat(v.ControlPlanes(), workers),
			v.restartHostPods),
		step.New("addresses", "the new addresses are recorded", func(ctx context.Context) error {
			if err := v.recordCertificates(ctx); err != nil {
				return err
			}
			return commit()
		}),
	)
}

// restartHostPods waits until m's Node has the declared address, and replaces the pods that were given the former one.
// On a machine that has not moved, only those of kube-system are replaced: they know the endpoint.
func (v Moves) restartHostPods(ctx context.Context, m *fleet.Machine, sink event.Sink) error {
	ctx, cancel := v.fleet.WithTimeout(ctx)
	defer cancel()
	name, namespace := m.Node.Name, metav1.NamespaceSystem
	if v.has(m) {
		namespace = metav1.NamespaceAll
	}
	for _, stage := range []struct {
		name string
		test func(*kube.Client) error
	}{
		{"its Node has the address", func(c *kube.Client) error { return c.CheckNodeAddress(ctx, name, m.Node.Address) }},
		{"its pods are deleted", func(c *kube.Client) error { return c.DeleteHostNetworkPods(ctx, namespace, name) }},
		{"its old system pods have ended", func(c *kube.Client) error { return c.CheckHostNetworkPodsEnded(ctx, name) }},
	} {
		err := wait.Wait(ctx, sink, wait.Condition{Name: stage.name, Node: name, Test: func(ctx context.Context) error {
			client, err := v.fleet.AnyAPI(ctx)
			if err != nil {
				return err
			}
			return stage.test(client)
		}})
		if err != nil {
			return err
		}
	}
	return nil
}

// recordCertificates records that workers have certificates for their former addresses, so that no control plane gets
// one of these unnoticed.
func (v Moves) recordCertificates(ctx context.Context) error {
	client, err := v.fleet.AnyAPI(ctx)
	if err != nil {
		return err
	}
	err = keys.RecordWorkers(ctx, client.Typed, v.fleet.Cluster, slices.Collect(maps.Values(v.former)))
	if errors.Is(err, issued.ErrFull) {
		fleet.Warn(v.fleet.Sink, "do not give the former addresses of workers to control planes: "+err.Error())
		return nil
	}
	return err
}
