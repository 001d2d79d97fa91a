package reach

import (
	"cmp"
	"context"
	"errors"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/slipway/slipway/internal/backup/recoveryplan"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/base/sanitize"
	"github.com/slipway/slipway/internal/client/agent"
	"github.com/slipway/slipway/internal/client/etcd"
	"github.com/slipway/slipway/internal/client/host"
	"github.com/slipway/slipway/internal/client/kube"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/statedir"
)

// Connect makes the declared machines the reach's machines, and connects to those that were not tried yet.
// It returns an error for each one that cannot be reached. It does not check their owners: see [GuardOwners].
func (via *Reach) Connect(ctx context.Context) error {
	return via.RunStage("connect", func(event.Sink) error {
		via.Machines = append(via.Machines, via.observation.earlyMachines()...)
		via.Declare(via.Cluster.Nodes)
		_ = via.connectAll(ctx) // each machine keeps its error
		return cmp.Or(FollowKeys(via), ConnectErrors(via))
	})
}

// Declare replaces via.Machines by one machine for each of nodes. A machine that is connected, or has failed to connect,
// is reused. Declare connects to nothing.
func (via *Reach) Declare(nodes []config.Node) {
	known := map[string]*Machine{}
	for _, m := range via.Machines {
		known[m.Node.Name] = m
	}
	via.Machines = nil
	for _, n := range nodes {
		m := known[n.Name]
		if m == nil || m.Host == nil && m.ConnectErr == nil {
			m = via.NewMachine(n)
		}
		via.Machines = append(via.Machines, m)
	}
}

// Drop removes the machines for which unwanted returns true from via.Machines. Their connections stay open.
func (via *Reach) Drop(unwanted func(*Machine) bool) {
	via.Machines = slices.DeleteFunc(via.Machines, unwanted)
}

// connectAll connects to the machines that were not tried yet, and reads their owners.
// Workers report theirs with their facts, which saves a command on each of many machines.
func (via *Reach) connectAll(ctx context.Context) error {
	return ForEach(via.Machines, func(m *Machine) error {
		if m.Host == nil && m.ConnectErr == nil && via.Reaches(m.Node) {
			m.ConnectErr = m.connect(ctx, m.Node.Role != config.Worker)
		}
		return m.ConnectErr
	})
}

// ControlPlanes makes the declared control planes the reach's machines, connects to them, and sets via.Certs.
// The keys come from the state directory, or else from the control planes. Only [FollowKeys] saves any.
//
// A control plane that cannot be reached is no error: see [Machine.ConnectErr]. One that belongs to another cluster
// gives [node.ErrForeign], unless its name is in lost. The error is [statedir.ErrEmpty] if nobody has keys.
func ControlPlanes(ctx context.Context, via *Reach, lost ...string) error {
	var empty error
	if via.Certs == nil {
		if empty = via.LoadCerts(); empty != nil && !errors.Is(empty, statedir.ErrEmpty) {
			return empty
		}
	}
	via.Declare(via.Cluster.ControlPlanes())
	if via.connectAll(ctx) != nil && ctx.Err() != nil {
		return context.Cause(ctx)
	}
	for _, m := range via.Machines {
		if err := m.CheckOwner(); err != nil && slices.Contains(lost, m.Node.Name) {
			m.disconnect(err)
		}
	}
	if err := GuardOwners(via.Machines); err != nil {
		return err
	}
	if via.Certs != nil {
		return FollowKeys(via)
	}
	certs, err := FetchKeys(ctx, via, false)
	if err != nil || certs == nil {
		return cmp.Or(err, empty)
	}
	via.Certs = certs
	if err := via.ensureClients(); err != nil {
		return err
	}
	return GuardOwners(via.Machines) // now that the ID is known
}

// ConnectErrors returns the joined connection errors of via.Machines, or nil if no connection has failed. The error of a
// silent machine says how to replace all silent ones, if the cluster has served.
func ConnectErrors(via *Reach) error {
	var silent, refusing []string
	for _, m := range via.Machines {
		if IsUnreachable(m.ConnectErr) {
			silent = append(silent, m.Node.Name)
		} else if m.ConnectErr != nil {
			refusing = append(refusing, m.Node.Name)
		}
	}
	way := recoveryplan.Loss(via.Dir.State(), silent...)
	if len(refusing) > 0 { // that command would be refused
		way = "first repair the SSH login of " + sanitize.JoinWithAnd(refusing) + ". Then " + way
	}
	return ForEach(via.Machines, func(m *Machine) error {
		if IsUnreachable(m.ConnectErr) && via.Dir.State().HasServed() {
			return exit.Wrap(m.ConnectErr).WithRemedy(way)
		}
		return m.ConnectErr
	})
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

// ReachAnyOwner connects to m and reads its owner, like [Machine.Reach], but accepts a machine of any cluster.
func (m *Machine) ReachAnyOwner(ctx context.Context) error { return m.connect(ctx, true) }

func (m *Machine) connect(ctx context.Context, readOwner bool) error {
	h, err := m.via.Dial(ctx, m.Node)
	if err != nil {
		return err
	}
	m.setHost(h)
	if !readOwner { // its facts need no other command
		return nil
	}
	if o, a := m.via.observation, m.Agent; o != nil {
		o.background.Go(func() {
			defer exit.OnPanic()
			a.LookForBinary(o.ctx)
		})
	}
	if err = m.ReadOwner(ctx); err != nil {
		m.disconnect(err)
	}
	return err
}

func (m *Machine) disconnect(why error) {
	_ = m.Host.Close() // nothing was written that could be lost
	m.Host, m.Agent, m.ConnectErr = nil, nil, why
}

// Dial opens a new connection to n's machine: a local one if n is via.LocalNode, and otherwise over SSH. Each command on
// it is reported to via.Sink. The caller closes it. The error may be [ErrOutOfReach].
func (via *Reach) Dial(ctx context.Context, n config.Node) (host.Host, error) {
	if via.LocalNode == n.Name {
		return &loggingHost{via.connector().LocalHost(), n.Name, via.Sink}, nil
	}
	if !via.Reaches(n) {
		return nil, ErrOutOfReach
	}
	h, err := via.connector().Host(ctx, n)
	if err != nil {
		return nil, err
	}
	return &loggingHost{host.Watch(h, max(via.WaitTimeout(), minStallTimeout)), n.Name, via.Sink}, nil
}

// notConnected is the error of a request to a machine that has no connection.
func (m *Machine) notConnected() error {
	return cmp.Or(m.ConnectErr, errors.New("there is no connection to the machine"))
}

// checkConnection returns an error if the connection to m has broken, or its commands hang. It sends nothing.
func (m *Machine) checkConnection() error {
	if logging, ok := m.Host.(*loggingHost); ok {
		if watched, ok := logging.Host.(*host.Watched); ok {
			return watched.Err()
		}
	}
	return nil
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

// setHost sets m.Host to h, and m.Agent to an agent that uses h.
func (m *Machine) setHost(h host.Host) {
	m.Host, m.Agent = h, agent.New(h, m.via.Binaries)
	m.Agent.Peer = agent.Peer{Peers: m.via.peers, Name: m.Node.Name, Address: m.Node.Address,
		Seed: m.Node.Role == config.ControlPlane, Sink: m.via.Sink}
	if m.Node.Role == config.Worker && m.via.skipped.allowed { // one that hangs must not hold up the others
		m.Agent.IdleTimeout = max(m.via.WaitTimeout(), minStallTimeout)
	}
	m.Agent.IsLocal = m.Node.Name == m.via.LocalNode
	m.Agent.Owner = m.expectedOwner
	m.Agent.Operation = func() node.Operation { return operationFor(m.via, m) }
}

// AndGatherFacts connects to the machines in parallel and gathers their facts. A machine that cannot be reached, or has
// another owner, causes no error: its [Machine.ConnectErr] is set.
func AndGatherFacts(ctx context.Context, via *Reach, machines []*Machine) error {
	return ForEach(machines, func(m *Machine) error {
		if m.Host == nil && m.ConnectErr == nil {
			m.ConnectErr = m.Reach(ctx)
		}
		if m.ConnectErr != nil {
			return ctx.Err()
		}
		return m.GatherFacts(ctx)
	})
}

// RequireCluster calls [ControlPlanes] for a command that needs an existing cluster. If nobody has the cluster's
// keys, the error tells the user to apply first.
func RequireCluster(ctx context.Context, via *Reach) error {
	err := ControlPlanes(ctx, via)
	if errors.Is(err, statedir.ErrEmpty) {
		return exit.Errorf(exit.Failed, "read the cluster's certificates: %w, and no control plane that answers has them", err).
			WithRemedy("if the cluster exists, bring a control plane back, or `slipway doctor` says how to go on. Otherwise apply the cluster first")
	}
	return err
}

// Connector opens a reach's connections to other machines, API servers and etcd members.
// Tests use one that leads to a simulated cluster. Its methods may be called concurrently.
type Connector interface {
	Host(context.Context, config.Node) (host.Host, error)
	// LocalHost runs commands on the computer that this process runs on.
	LocalHost() host.Host
	API(kube.Access) (*kube.Client, error)
	Etcd(etcd.Access) (*etcd.Client, error)
	// Dial connects from this process, without a tunnel.
	Dial(ctx context.Context, network, address string) (net.Conn, error)
}

// ConnectAPI returns a client of the API server that a describes. It sends no request.
func (via *Reach) ConnectAPI(a kube.Access) (*kube.Client, error) { return via.connector().API(a) }

// ConnectEtcd returns a client of the member that a describes. The caller closes it.
func (via *Reach) ConnectEtcd(a etcd.Access) (*etcd.Client, error) { return via.connector().Etcd(a) }

func (via *Reach) connector() Connector {
	if via.Connector != nil {
		return via.Connector
	}
	return network{via}
}

// network is the Connector for real machines.
type network struct{ via *Reach }

func (n network) Host(ctx context.Context, node config.Node) (host.Host, error) {
	options, err := sshOptions(node)
	if err != nil {
		return nil, err
	}
	via := n.via
	options.Shared, options.Config, options.Asker = &via.ssh, via.operator.config, via.operator.asker
	options.TunnelCommand = func(ctx context.Context, h host.Host) ([]string, error) {
		return agent.New(h, via.Binaries).TunnelCommand(ctx)
	}
	h, err := host.Connect(ctx, options)
	if key, refused := errors.AsType[*host.HostKeyError](err); refused && key.Known == "" {
		if options.FormerAddress = formerSSHAddress(via, node); options.FormerAddress != "" {
			h, err = host.Connect(ctx, options)
		}
	}
	if err != nil {
		return nil, err
	}
	if err := h.PrepareRoot(ctx, min(ownerTimeout, via.WaitTimeout())); err != nil {
		_ = h.Close() // nothing was written that could be lost
		return nil, err
	}
	return h, nil
}

func (network) LocalHost() host.Host { return host.NewLocal() }

func (network) API(a kube.Access) (*kube.Client, error) { return kube.Connect(a) }

func (network) Etcd(a etcd.Access) (*etcd.Client, error) { return etcd.Connect(a) }

// dialTimeout limits a connection without a tunnel.
const dialTimeout = 3 * time.Second

func (network) Dial(ctx context.Context, network, address string) (net.Conn, error) {
	return (&net.Dialer{Timeout: dialTimeout}).DialContext(ctx, network, address)
}

// loggingHost is a [host.Host] that emits an event for each command: its arguments, which hold no secrets, its exit
// status and its duration. The command's input and output are in no event.
//
// Its methods have a pointer receiver, because callers compare hosts and a sink may not be comparable.
type loggingHost struct {
	host.Host
	node string
	sink event.Sink
}

func (r *loggingHost) Run(ctx context.Context, c host.Command) error {
	began := time.Now()
	err := r.Host.Run(ctx, c)
	r.sink.Emit(event.Event{
		Kind: event.Ran, Node: r.node, Subject: strings.Join(c.Args, " "), Message: outcome(err),
		Seconds: time.Since(began).Seconds(),
	})
	return err
}

func outcome(err error) string {
	failed := new(host.RunError)
	switch {
	case err == nil:
		return "exit status 0"
	case errors.As(err, &failed):
		return "exit status " + strconv.Itoa(failed.Status) // its output may hold secrets
	}
	return err.Error() // it did not run to its end
}
