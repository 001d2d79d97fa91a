package fleet

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"slices"
	"time"

	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/client/agent"
	"github.com/slipway/slipway/internal/client/host"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/statedir"
)

// Connect makes the declared machines the fleet's machines, and connects to those that were not tried yet.
// It returns an error for each one that cannot be reached. It does not check their owners: see [GuardOwners].
func (f *Fleet) Connect(ctx context.Context) error {
	return f.Stage("connect", func(event.Sink) error {
		f.Declare(f.Cluster.Nodes)
		return f.connectAll(ctx)
	})
}

// Declare makes the machines of nodes the fleet's machines. Those that it has already keep their connections.
func (f *Fleet) Declare(nodes []config.Node) {
	known := map[string]*Machine{}
	for _, m := range f.Machines {
		known[m.Node.Name] = m
	}
	f.Machines = nil
	for _, n := range nodes {
		m := known[n.Name]
		if m == nil || m.Host == nil && m.Unreached == nil {
			m = f.NewMachine(n)
		}
		f.Machines = append(f.Machines, m)
	}
}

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

// Drop takes the machines for which unwanted returns true out of f.Machines. Their connections stay open.
func (f *Fleet) Drop(unwanted func(*Machine) bool) {
	f.Machines = slices.DeleteFunc(f.Machines, unwanted)
}

// connectAll connects to the machines that were not tried yet, and reads their owners.
// Workers report theirs with their facts, which saves a command on each of many machines.
func (f *Fleet) connectAll(ctx context.Context) error {
	return Each(f.Machines, func(m *Machine) error {
		if m.Host == nil && m.Unreached == nil && !m.IsRemote() {
			m.Unreached = m.connect(ctx, m.Node.Role != config.Worker)
		}
		return m.Unreached
	})
}

// ReachControlPlanes makes the declared control planes the fleet's machines, connects to them, and sets f.Certs.
// The keys come from the state directory, or else from the control planes. Nothing is saved.
//
// A control plane that cannot be reached is no error: see [Machine.Unreached]. One that belongs to another cluster gives
// [node.ErrForeign], unless its name is in lost. The error is [statedir.ErrEmpty] if nobody has keys.
func ReachControlPlanes(ctx context.Context, f *Fleet, lost ...string) error {
	var empty error
	if f.Certs == nil {
		if empty = f.LoadCerts(); empty != nil && !errors.Is(empty, statedir.ErrEmpty) {
			return empty
		}
	}
	f.Declare(f.Cluster.ControlPlanes())
	if f.connectAll(ctx) != nil && ctx.Err() != nil {
		return context.Cause(ctx)
	}
	for _, m := range f.Machines {
		if err := m.CheckOwner(); err != nil && slices.Contains(lost, m.Node.Name) {
			m.disconnect(err)
		}
	}
	if err := GuardOwners(f.Machines); err != nil || f.Certs != nil {
		return err
	}
	certs, err := FetchKeys(ctx, f, false)
	if err != nil || certs == nil {
		return cmp.Or(err, empty)
	}
	f.Certs = certs
	if err := f.ensureClients(); err != nil {
		return err
	}
	return GuardOwners(f.Machines) // now that the ID is known
}

// Unreached returns an error for each of the fleet's machines that could not be reached.
func Unreached(f *Fleet) error {
	return Each(f.Machines, func(m *Machine) error { return m.Unreached })
}

// ReachHere makes this very machine the only one of the fleet, as it is in a cluster made by hand, and connects to it.
func ReachHere(ctx context.Context, f *Fleet) (*Machine, error) {
	i := slices.IndexFunc(f.Cluster.Nodes, func(n config.Node) bool { return n.Name == f.LocalNode })
	if i < 0 {
		return nil, fmt.Errorf("%s does not know %s", f.Cluster.File, f.LocalNode)
	}
	self := f.NewMachine(f.Cluster.Nodes[i])
	f.Machines = []*Machine{self}
	return self, self.Reach(ctx)
}

// Reach connects to m and checks its owner. If the machine belongs to another cluster or is another node, the error is
// [node.ErrForeign], and m stays without a connection.
func (m *Machine) Reach(ctx context.Context) error {
	if err := m.connect(ctx, true); err != nil {
		return err
	}
	err := m.CheckOwner()
	if err != nil {
		m.disconnect(err)
	}
	return err
}

// ReachAny is Reach for a machine of any owner.
func (m *Machine) ReachAny(ctx context.Context) error { return m.connect(ctx, true) }

func (m *Machine) connect(ctx context.Context, readOwner bool) error {
	h, err := m.fleet.Dial(ctx, m.Node)
	if err != nil {
		return err
	}
	m.use(h)
	if readOwner {
		if err = m.ReadOwner(ctx); err != nil {
			m.disconnect(err)
		}
	}
	return err
}

func (m *Machine) disconnect(why error) {
	_ = m.Host.Close() // nothing was written that could be lost
	m.Host, m.Agent, m.Unreached = nil, nil, why
}

// Dial connects to n's machine, which is this very one where the run says so.
func (f *Fleet) Dial(ctx context.Context, n config.Node) (host.Host, error) {
	if f.LocalNode == n.Name {
		return reported{host.NewLocal(), n.Name, f.Sink}, nil
	}
	h, err := f.connector().Host(ctx, n)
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

// useLocal connects m to the machine that this process runs on.
func (m *Machine) useLocal() { m.use(reported{host.NewLocal(), m.Node.Name, m.fleet.Sink}) }

// use makes h the way to m.
func (m *Machine) use(h host.Host) {
	m.Host, m.Agent = h, agent.New(h, m.fleet.Binary)
	m.Agent.Peer = agent.Peer{Peers: m.fleet.peers, Name: m.Node.Name, Address: m.Node.Address, Seed: m.Node.Role == config.ControlPlane, Sink: m.fleet.Sink}
	if m.Node.Role == config.Worker && m.fleet.skipped.allowed { // one that hangs must not hold up the others
		m.Agent.IdleTimeout = max(m.fleet.WaitTimeout(), time.Minute)
	}
	m.Agent.Owner = m.expectedOwner
	m.Agent.Operation = func() node.Operation { return operationOn(m.fleet, m) }
}

func sshOptions(n config.Node) (host.Options, error) {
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
func route(n config.Node) host.Options {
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
		if m.Host == nil && m.Unreached == nil {
			m.Unreached = m.Reach(ctx)
		}
		if m.Unreached != nil {
			return ctx.Err()
		}
		return m.Look(ctx)
	})
}
