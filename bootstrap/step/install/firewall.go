package install

import (
	"context"
	"net/netip"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/step"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/client/kube"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/plan"
)

// FirewallStep returns the step that updates the firewalls of machines before anything else changes. New machines
// must be admitted before they fetch files or join etcd. There is no step if no rules change.
func FirewallStep(f *fleet.Fleet, machines []*fleet.Machine) []plan.Step {
	changed := slices.DeleteFunc(slices.Clone(machines), func(m *fleet.Machine) bool {
		return !slices.ContainsFunc(m.Changes, func(c node.Change) bool {
			return c.ID.Kind() == node.KindFirewall && c.Action != node.Delete
		})
	})
	return step.If(len(changed) > 0, step.New("firewall", "the rules for the cluster's machines and pods are written",
		func(ctx context.Context) error {
			joined := nodeAddresses(ctx, f)
			return f.RunParallelStage("firewall", changed, func(m *fleet.Machine, sink event.Sink) error {
				return m.Agent.Converge(ctx, firewallState(m, joined), sink)
			})
		}, fleet.Names(changed)...))
}

// firewallState returns the part of m's state that has its rules. A node also admits the addresses in joined.
func firewallState(m *fleet.Machine, joined []netip.Addr) node.State {
	s := Partial(m.State)
	s.Resources = nil
	for _, r := range m.State.Resources {
		if r.Firewall != nil {
			rules := *r.Firewall
			if m.Node.Role != config.LoadBalancer {
				rules.Joined = joined
			}
			s.Resources = append(s.Resources, node.Resource{Firewall: &rules})
		}
	}
	return s
}

// nodeAddresses returns the addresses of the Nodes, which include machines that are not declared. There are none while
// no API server answers. The firewall service adds them later then.
func nodeAddresses(ctx context.Context, f *fleet.Fleet) (addresses []netip.Addr) {
	if !fleet.HasServed(f) {
		return nil
	}
	client, err := f.AnyAPI(ctx)
	if err != nil {
		return nil
	}
	nodes, err := client.Typed.CoreV1().Nodes().List(ctx, metav1.ListOptions{ResourceVersion: "0"})
	if err != nil {
		return nil
	}
	for i := range nodes.Items {
		addresses = append(addresses, kube.InternalAddresses(&nodes.Items[i])...)
	}
	return addresses
}
