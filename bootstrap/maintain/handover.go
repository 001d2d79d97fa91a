package maintain

import (
	"slices"

	"github.com/slipway/slipway/bootstrap/etcd/quorum"
	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/step/disruption"
	"github.com/slipway/slipway/internal/config"
)

// declaredPeers returns the nodes of the cluster file that have m's role, including m.
func declaredPeers(f *fleet.Fleet, m *fleet.Machine) []config.Node {
	return slices.DeleteFunc(slices.Clone(f.Cluster.Nodes), func(n config.Node) bool { return n.Role != m.Node.Role })
}

// isDispensable reports whether the cluster file has enough machines of m's role to serve without m.
func isDispensable(f *fleet.Fleet, m *fleet.Machine) bool {
	least := map[config.Role]int{config.ControlPlane: 3, config.LoadBalancer: 2}
	return len(declaredPeers(f, m)) >= least[m.Node.Role]
}

// disruptionOf returns what maintenance does to m. In a cluster that cannot do without m, the plan has announced the outage.
func disruptionOf(f *fleet.Fleet, m *fleet.Machine) *disruption.Disruption {
	d := &disruption.Disruption{Fleet: f, Machine: m, Stops: disruption.Balancer}
	if m.Node.Role == config.ControlPlane {
		d.Stops |= disruption.Etcd
	}
	if isDispensable(f, m) {
		d.Absence = quorum.Downtime
		if m.Node.Role == config.ControlPlane {
			d.Stops |= disruption.APIServer
		}
	}
	if drains(f, m) {
		d.Drain = disruption.DrainIfReady
	}
	return d
}
