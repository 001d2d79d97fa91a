package fleet

import (
	"cmp"
	"context"
	"errors"
	"net"
	"time"

	"github.com/slipway/slipway/internal/client/agent"
	"github.com/slipway/slipway/internal/client/etcd"
	"github.com/slipway/slipway/internal/client/host"
	"github.com/slipway/slipway/internal/client/kube"
	"github.com/slipway/slipway/internal/config"
)

// Connector opens a fleet's connections to other machines, API servers and etcd members.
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
func (f *Fleet) ConnectAPI(a kube.Access) (*kube.Client, error) { return f.connector().API(a) }

// ConnectEtcd returns a client of the member that a describes. The caller closes it.
func (f *Fleet) ConnectEtcd(a etcd.Access) (*etcd.Client, error) { return f.connector().Etcd(a) }

func (f *Fleet) connector() Connector {
	if f.Connector != nil {
		return f.Connector
	}
	return network{f}
}

// network is the Connector for real machines.
type network struct{ fleet *Fleet }

func (n network) Host(ctx context.Context, node config.Node) (host.Host, error) {
	options, err := sshOptions(node)
	if err != nil {
		return nil, err
	}
	f := n.fleet
	options.Shared, options.Config, options.Asker = &f.ssh, f.operator.config, f.operator.asker
	options.TunnelCommand = func(ctx context.Context, h host.Host) ([]string, error) {
		return agent.New(h, f.Binaries).TunnelCommand(ctx)
	}
	h, err := host.Connect(ctx, options)
	if key, refused := errors.AsType[*host.HostKeyError](err); refused && key.Known == "" {
		former, readErr := formerSSHAddress(f, node)
		if err = cmp.Or(readErr, err); former != "" {
			options.FormerAddress = former
			h, err = host.Connect(ctx, options)
		}
	}
	if err != nil {
		return nil, err
	}
	if err := h.PrepareRoot(ctx, min(ownerTimeout, f.WaitTimeout())); err != nil {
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
