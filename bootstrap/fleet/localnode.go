package fleet

import (
	"context"
	"fmt"
	"slices"

	"github.com/slipway/slipway/internal/client/host"
	"github.com/slipway/slipway/internal/config"
)

// IsRemote reports whether the command runs on a node of the cluster, and m is another node. Only m's API server and
// etcd member can then be reached. It is false for all machines of a command that uses SSH.
func (m *Machine) IsRemote() bool { return m.fleet.LocalNode != "" && m.Node.Name != m.fleet.LocalNode }

// DeclareLocal makes the machine that this process runs on the fleet's only machine, as the node n.
func (f *Fleet) DeclareLocal(n config.Node) *Machine {
	m := f.NewMachine(n)
	m.useLocal()
	f.Machines = []*Machine{m}
	return m
}

// DeclareLocalControlPlanes makes the declared control planes the fleet's machines, with the one that this process
// runs on first, and returns that one. The others have only their API servers and etcd members.
// It returns nil if this machine is not a declared control plane.
func (f *Fleet) DeclareLocalControlPlanes() (self *Machine) {
	f.Machines = nil
	for _, n := range f.Cluster.ControlPlanes() {
		m := f.NewMachine(n)
		if n.Name == f.LocalNode {
			m.useLocal()
			self, f.Machines = m, slices.Insert(f.Machines, 0, m)
		} else {
			m.Host = host.NetworkOnly(n.Name)
			f.Machines = append(f.Machines, m)
		}
	}
	return self
}

// ReachLocal makes the node f.LocalNode the fleet's only machine, connects to it without SSH, and checks its owner. It
// fails if f.Cluster has no such node.
func ReachLocal(ctx context.Context, f *Fleet) (*Machine, error) {
	i := slices.IndexFunc(f.Cluster.Nodes, func(n config.Node) bool { return n.Name == f.LocalNode })
	if i < 0 {
		return nil, fmt.Errorf("%s does not know %s", f.Cluster.File, f.LocalNode)
	}
	self := f.NewMachine(f.Cluster.Nodes[i])
	f.Machines = []*Machine{self}
	return self, self.Reach(ctx)
}

// useLocal connects m to the machine that this process runs on.
func (m *Machine) useLocal() { m.setHost(&loggingHost{host.NewLocal(), m.Node.Name, m.fleet.Sink}) }
