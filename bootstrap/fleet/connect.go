package fleet

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"slices"

	"github.com/slipway/slipway/internal/agent"
	"github.com/slipway/slipway/internal/event"
	"github.com/slipway/slipway/internal/host"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/spec"
)

// Connect reaches every declared machine, or tells all that cannot be reached.
func (f *Fleet) Connect(ctx context.Context) error {
	return f.Stage("connect", func(sink event.Sink) error {
		f.Machines = make([]*Machine, len(f.Cluster.Nodes))
		for i, n := range f.Cluster.Nodes {
			f.Machines[i] = f.NewMachine(n)
		}
		return Each(f.Machines, func(m *Machine) error {
			m.Unreached = m.Reach(ctx)
			return m.Unreached
		})
	})
}

// ReachHere makes this very machine the only one of the fleet, as it is in a cluster made by hand, and connects to it.
func ReachHere(ctx context.Context, f *Fleet) (*Machine, error) {
	i := slices.IndexFunc(f.Cluster.Nodes, func(n spec.Node) bool { return n.Name == f.Here })
	if i < 0 {
		return nil, fmt.Errorf("%s does not know %s", f.Cluster.File, f.Here)
	}
	self := f.NewMachine(f.Cluster.Nodes[i])
	f.Machines = []*Machine{self}
	return self, self.Reach(ctx)
}

// Reach connects to m.
func (m *Machine) Reach(ctx context.Context) error {
	h, err := m.fleet.Dial(ctx, m.Node)
	if err == nil {
		m.use(h)
	}
	return err
}

// Dial connects to n's machine, which is this very one where the run says so.
func (f *Fleet) Dial(ctx context.Context, n spec.Node) (host.Host, error) {
	if f.Here == n.Name {
		return reported{host.NewLocal(), n.Name, f.Sink}, nil
	}
	options, err := sshOptions(n)
	if err != nil {
		return nil, err
	}
	options.Shared = &f.ssh
	h, err := host.Connect(ctx, options)
	if err != nil {
		return nil, err
	}
	return reported{h, n.Name, f.Sink}, nil
}

// notConnected is the error of a request to a machine that has no connection.
func (m *Machine) notConnected() error {
	return cmp.Or(m.Unreached, errors.New("there is no connection to the machine"))
}

// dialer returns a function that opens connections from m. That function fails if m is not connected now.
func (m *Machine) dialer() func(ctx context.Context, network, address string) (net.Conn, error) {
	if m.Host != nil {
		return m.Host.Dial
	}
	err := m.notConnected()
	return func(context.Context, string, string) (net.Conn, error) { return nil, err }
}

// run runs a command on m. It fails if m is not connected.
func (m *Machine) run(ctx context.Context, c host.Command) error {
	if m.Host == nil {
		return m.notConnected()
	}
	return m.Host.Run(ctx, c)
}

// UseThis makes m the very machine that this runs on.
func (m *Machine) UseThis() { m.use(reported{host.NewLocal(), m.Node.Name, m.fleet.Sink}) }

// use makes h the way to m.
func (m *Machine) use(h host.Host) {
	m.Host, m.Agent = h, agent.New(h, m.fleet.Binary)
	m.Agent.Peer = agent.Peer{Peers: m.fleet.peers, Name: m.Node.Name, Address: m.Node.Address, Seed: m.Node.Role == spec.ControlPlane, Sink: m.fleet.Sink}
	if m.Node.Role == spec.Worker {
		m.Agent.Patience = m.fleet.WorkerPatience
	}
	m.Agent.Operation = func() node.Operation { return operationOn(m.fleet, m) }
}

func sshOptions(n spec.Node) (host.Options, error) {
	o := route(n)
	if path := n.SSH.SudoPasswordFile; path != "" {
		password, err := os.ReadFile(path)
		if err != nil {
			return o, fmt.Errorf("read the sudo password: %w", err)
		}
		o.SudoPassword = password
	}
	return o, nil
}

// route is the way to n's machine.
func route(n spec.Node) host.Options {
	o := host.Options{
		Name: n.Name, Address: n.Address.String(), Port: n.SSH.Port, User: n.SSH.User,
		PrivateKey: n.SSH.PrivateKey, KnownHosts: n.SSH.KnownHosts, Timeout: n.SSH.Timeout,
	}
	if n.SSHAddress != "" {
		o.Address = n.SSHAddress
	}
	for _, b := range n.SSH.Bastions {
		o.Bastions = append(o.Bastions, host.Hop{Address: b.Address, Port: b.Port, User: b.User, PrivateKey: b.PrivateKey})
	}
	return o
}

// ReachSome connects to those of the machines that answer, and looks at them; of the others it notes why they do not.
func ReachSome(ctx context.Context, f *Fleet, machines []*Machine) error {
	return Each(machines, func(m *Machine) error {
		if m.Unreached = m.Reach(ctx); m.Unreached != nil {
			return ctx.Err()
		}
		return m.Look(ctx)
	})
}
