// Package readdress gives nodes the new addresses that the cluster file declares. Package membership does that for
// their etcd members. See docs/design/network.md.
package readdress

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/slipway/slipway/bootstrap/etcd/quorum"
	"github.com/slipway/slipway/bootstrap/reach"
	"github.com/slipway/slipway/bootstrap/state/keys"
	"github.com/slipway/slipway/bootstrap/step"
	"github.com/slipway/slipway/bootstrap/step/install"
	"github.com/slipway/slipway/components"
	"github.com/slipway/slipway/distro/kube/issued"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/base/remedy"
	"github.com/slipway/slipway/internal/base/wait"
	"github.com/slipway/slipway/internal/client/agent"
	"github.com/slipway/slipway/internal/client/host"
	"github.com/slipway/slipway/internal/client/kube"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/node/call"
	"github.com/slipway/slipway/internal/plan"
)

// Moves is the nodes whose addresses change in one apply. The zero value has none.
type Moves struct {
	via    *reach.Reach
	former map[string]config.Node // by name
}

// Find returns the moves of via's nodes. It refuses one unless the node's own machine answers at the new address, and no
// longer at the former one. It needs the machines' facts and [guard.Machines], and changes nothing.
func Find(ctx context.Context, via *reach.Reach) (Moves, error) {
	former := quorum.MovedNodes(via)
	if len(former) == 0 {
		return Moves{}, nil
	}
	v := Moves{via, former}
	for _, n := range via.Cluster.Nodes {
		if was, moved := former[n.Name]; moved && via.Observed(n.Name) == nil {
			return v, exit.Unfit(n.Name,
				fmt.Sprintf("it was applied as %s, and does not answer at its new address %s", was.Address, n.Address),
				fmt.Sprintf("nothing was changed. Give the machine that address, or write address = %q. If it has that address, %s",
					was.Address, remedy.BringBack))
		}
	}
	return v, via.RunParallelStageStrict("addresses", v.Machines(), func(m *reach.Machine, sink event.Sink) error {
		return v.guard(ctx, m, sink)
	})
}

// guard refuses the move of m if two machines could act as its node afterwards.
func (v Moves) guard(ctx context.Context, m *reach.Machine, sink event.Sink) error {
	name, was := m.Node.Name, v.former[m.Node.Name]
	keep := fmt.Sprintf("nothing was changed. If the node has not moved, update the cluster file: address = %q. ",
		was.Address)
	if _, has := m.Facts.Addresses[was.Address.String()]; has {
		return exit.Unfit(name, "the machine still has its former address "+was.Address.String(),
			keep+"Otherwise remove that address from the machine and from its network settings, and apply again")
	}
	reused := slices.ContainsFunc(v.via.Machines, func(o *reach.Machine) bool { return o.Node.Address == was.Address })
	if sameRoute := was.SSHAddress != "" && was.SSHAddress == m.Node.SSHAddress; !reused && !sameRoute {
		switch answers, err := reach.AnswersAs(ctx, m, was); {
		case answers:
			return exit.Unfit(name,
				fmt.Sprintf("it still answers at %s, so the machine at %s is a copy or another one",
					was.Address, m.Node.Address),
				keep+"If a copy takes the node's place, switch the original off for good, and apply again")
		case host.IsInconclusive(err):
			event.Warn(sink, fmt.Sprintf("make sure that no copy of it runs at %s, which could not be asked: %v",
				was.Address, err))
		case err != nil:
			return exit.Unfit(name, fmt.Sprintf("it may still run at %s: %v", was.Address, err),
				keep+"Otherwise switch that machine off, or remove that address from known_hosts, and apply again")
		}
	}
	if m.Facts.Cluster == "" {
		return exit.Unfit(name,
			fmt.Sprintf("it was applied as %s, and the machine at %s is in no cluster", was.Address, m.Node.Address),
			keep+"If that machine replaces the node, give its block another name")
	}
	return nil
}

// Any reports whether an address changes.
func (v Moves) Any() bool { return len(v.former) > 0 }

// Machines returns the machines whose addresses change, in the order of the file.
func (v Moves) Machines() []*reach.Machine {
	if !v.Any() {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(v.via.Machines), func(m *reach.Machine) bool { return !v.has(m) })
}

func (v Moves) has(m *reach.Machine) bool {
	_, has := v.former[m.Node.Name]
	return has
}

// Describe returns a sentence for each move.
func (v Moves) Describe() (lines []string) {
	for _, m := range v.Machines() {
		lines = append(lines, fmt.Sprintf("%s: its address changes from %s to %s",
			m.Node.Name, v.former[m.Node.Name].Address, m.Node.Address))
	}
	return lines
}

// ControlPlanes returns the control planes among [Moves.Machines].
func (v Moves) ControlPlanes() []*reach.Machine {
	return slices.DeleteFunc(v.Machines(), func(m *reach.Machine) bool { return m.Node.Role != config.ControlPlane })
}

// StartSteps returns the steps that start control planes at their declared addresses, all at once. They must not serve.
// Nothing is reverted after a failure, because the former settings cannot work. If othersServe is set, the step waits
// until they are ready, and leaves the shared address to the others until [Moves.ReleaseStep].
func StartSteps(via *reach.Reach, planes []*reach.Machine, othersServe bool) []plan.Step {
	return slices.Concat(install.SendStep(via, planes),
		step.OnMachines(via, "move", "the control plane stops, and starts at its declared address", planes,
			func(ctx context.Context, m *reach.Machine, sink event.Sink) error {
				// A kubelet that has not reached the API would keep the old pods running.
				if err := reach.StopControlPlane(ctx, m, sink); err != nil {
					return err
				}
				if err := m.Converge(ctx, m.State, sink); err != nil || !othersServe {
					return err
				}
				// Its keepalived hears the others only when they know its address, and would claim the shared one.
				if err := m.YieldVirtualIP(ctx); err != nil {
					event.Warn(sink, err.Error())
				}
				return install.WaitControlPlane(ctx, m, via.WaitTimeout(), sink)
			}))
}

// ReleaseStep returns the step that lets the moved control planes hold the shared address again. The other load
// balancers must know them by then.
func (v Moves) ReleaseStep() []plan.Step {
	if !v.Any() || v.via.Cluster.LoadBalancer.Kind != config.VIP {
		return nil
	}
	return step.OnMachines(v.via, "endpoint", "may hold the shared address again", v.ControlPlanes(),
		func(ctx context.Context, m *reach.Machine, _ event.Sink) error {
			return agent.Do(ctx, m.Agent, call.YieldAddress,
				node.YieldRequest{File: components.YieldFile, Address: v.via.Cluster.Endpoint.Addr()})
		})
}

// Workers returns the workers that a move has cut off from the cluster: they have moved themselves, or the API has
// moved away from them. They cannot be drained, and their health says nothing until all of them are changed.
func (v Moves) Workers() []*reach.Machine {
	if !v.Any() {
		return nil
	}
	planes := len(v.ControlPlanes())
	all := planes == len(v.via.Cluster.ControlPlanes())
	return slices.DeleteFunc(v.via.WithRole(config.Worker), func(m *reach.Machine) bool {
		follows := all || planes > 0 && getsNewEndpoint(m)
		return m.Facts.Cluster == "" || !v.has(m) && !follows
	})
}

func getsNewEndpoint(m *reach.Machine) bool {
	return slices.ContainsFunc(m.Changes, func(c node.Change) bool {
		return c.ID == node.KindFile.ID(layout.KubeletConf)
	})
}

// OnlyWorkers reports whether only workers move, and the endpoint stays. [Moves.NodeSteps] need no other step then, and
// should come first: the others may depend on pods of these workers, such as admission webhooks.
func (v Moves) OnlyWorkers() bool {
	return !slices.ContainsFunc(v.Machines(), func(m *reach.Machine) bool {
		return m.Node.Role != config.Worker || getsNewEndpoint(m)
	})
}

// NodeSteps returns the steps that change [Moves.Workers], restart the pods that know former addresses, and call commit
// to record the new ones. Unless [Moves.OnlyWorkers], the API must have the cluster's objects by then.
func (v Moves) NodeSteps(commit func() error) []plan.Step {
	if !v.Any() {
		return nil
	}
	via, workers := v.via, v.Workers()
	return slices.Concat(
		install.SendStep(via, reach.WithChanges(workers)),
		step.OnMachines(via, "move-workers", "changed at once, since they are cut off from the cluster",
			reach.WithChanges(workers),
			func(ctx context.Context, m *reach.Machine, sink event.Sink) error {
				// A kubelet that has not reached the API would keep its old load balancer running.
				if pods := node.ChangedPods(m.Changes); len(pods) > 0 {
					if err := m.StopPods(ctx, sink, pods...); err != nil {
						return err
					}
				}
				return m.Converge(ctx, m.State, sink)
			}),
		step.OnMachines(via, "host-pods", "pods in the host's network restart", slices.Concat(v.ControlPlanes(), workers),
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
func (v Moves) restartHostPods(ctx context.Context, m *reach.Machine, sink event.Sink) error {
	ctx, cancel := v.via.WithTimeout(ctx)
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
			return stage.test(v.via.API())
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
	err := keys.RecordWorkers(ctx, v.via.API().Typed, v.via.Cluster, slices.Collect(maps.Values(v.former)))
	if errors.Is(err, issued.ErrFull) {
		event.Warn(v.via.Sink, "do not give the former addresses of workers to control planes: "+err.Error())
		return nil
	}
	return err
}
