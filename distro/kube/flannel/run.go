package flannel

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"path/filepath"
	"sync"

	"github.com/flannel-io/flannel/pkg/backend"
	_ "github.com/flannel-io/flannel/pkg/backend/hostgw"
	_ "github.com/flannel-io/flannel/pkg/backend/vxlan"
	"github.com/flannel-io/flannel/pkg/subnet"
	"golang.org/x/sync/errgroup"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/tools/cache"
	"k8s.io/client-go/tools/clientcmd"
	"k8s.io/klog/v2"

	"github.com/slipway/slipway/distro/kube/repair"
)

// run brings the network up and keeps it until ctx ends, which is no error. The order is that of
// upstream's main: https://github.com/flannel-io/flannel/blob/v0.28.10/main.go
func run(ctx context.Context, o options) error {
	config, err := loadNetConf(o.netConf)
	if err != nil {
		return err
	}
	iface, err := externalInterface(o.nodeIP)
	if err != nil {
		return err
	}
	client, err := newClient(o)
	if err != nil {
		return err
	}
	group, ctx := errgroup.WithContext(ctx)
	var state health
	policies, err := preparePolicies(o, client, &state)
	if err != nil {
		return err
	}
	group.Go(func() error { return policies(ctx) })
	if o.healthz != "" {
		serve, err := state.listen(o.healthz)
		if err != nil {
			return err
		}
		group.Go(func() error { return serve(ctx) })
	}
	group.Go(func() error { return connect(ctx, o, client, config, iface, &state) })
	if err := group.Wait(); err != nil && !errors.Is(err, context.Canceled) {
		return err
	}
	klog.Info("asked to stop: the network stays as it is")
	return nil
}

// connect joins this node to the network and follows the other nodes until ctx ends.
func connect(ctx context.Context, o options, client kubernetes.Interface, config *subnet.Config, iface *backend.ExternalInterface, state *health) error {
	node, err := awaitPodCIDR(ctx, client, o.nodeName)
	if err != nil {
		return err
	}
	// A node that changes its backend must be able to change its routes as soon as it has announced that.
	nodes := watchNodes(ctx, client)
	if !cache.WaitForCacheSync(ctx.Done(), nodes.synced) {
		return ctx.Err()
	}
	leases, err := newOwnLease(client, config, node, netip.AddrFrom4([4]byte(iface.IfaceAddr)))
	if err != nil {
		return err
	}
	state.podRange.Store(&leases.Subnet)
	network, err := register(ctx, leases, iface)
	if err != nil {
		return err
	}
	routes := newRouter(prefixOf(config.Network.ToIPNet()), leases.Lease, iface.IfaceName, readPrevious(o.subnetFile))
	disturbed, err := routes.watchKernel(ctx)
	if err != nil {
		return err
	}
	routes.syncAndLog(nodes.list()) // the route to one node may fail, and pods must start all the same
	go routes.keep(ctx, nodes, disturbed)
	own := network.Lease()
	rules := firewall{config: config, own: own}
	if err := rules.start(ctx, readPrevious(o.subnetFile)); err != nil {
		return err
	}
	ports := hostPorts{results: cniResults, portmap: filepath.Join(cniPrograms, "portmap"),
		nftables: hostPortsUseNFTables(o.cniConfDir, readPrevious(o.subnetFile), config.EnableNFTables)}
	sized := links{client: client, own: leases.Lease, router: routes, fixed: o.mtu, configure: func(mtu int) error {
		if err := writeSubnetFile(o.subnetFile, config, own.Subnet, mtu); err != nil {
			return fmt.Errorf("write %s: %w", o.subnetFile, err)
		}
		list := newConflist(own.Subnet.String(), mtu, ports.nftables)
		return writeConflist(o.cniConfDir, list.withPolicies(o.policies))
	}}
	if err := sized.start(ctx); err != nil {
		return err
	}
	go sized.keep(ctx)
	state.ready.Store(true)
	klog.Infof("pods of node %s have %s, over %s %s", o.nodeName, own.Subnet, config.BackendType, iface.IfaceName)
	group, ctx := errgroup.WithContext(ctx)
	group.Go(func() error { return follow(ctx, leases, network) })
	group.Go(func() error { return repair.Keep(ctx, rules.repair) })
	group.Go(func() error { return repair.Keep(ctx, ports.repair) })
	group.Go(func() error {
		loss := leases.awaitLoss(ctx, nodes)
		if loss == "" {
			return nil
		}
		if loss == rangeLost { // a new Node is Ready at once, and its pods must not get addresses of the old range
			if err := writeConflist(o.cniConfDir, closedConflist(leases.Subnet, ports.nftables)); err != nil {
				return err
			}
		}
		return repair.Restart(ctx, string(loss))
	})
	return group.Wait()
}

// register starts upstream's backend, which creates the VXLAN device if there is to be one, and announces the lease.
func register(ctx context.Context, own *ownLease, iface *backend.ExternalInterface) (backend.Network, error) {
	driver, err := backend.NewManager(ctx, own, iface).GetBackend(own.Backend)
	if err != nil {
		return nil, fmt.Errorf("backend %s: %w", own.Backend, err)
	}
	network, err := driver.RegisterNetwork(ctx, new(sync.WaitGroup), own.config) // neither backend uses the group
	if err != nil {
		return nil, fmt.Errorf("join the network as node %s over %s: %w", own.Node, iface.IfaceName, err)
	}
	return network, nil
}

// follow keeps the VXLAN device until ctx ends.
func follow(ctx context.Context, leases subnet.Manager, network backend.Network) error {
	group, ctx := errgroup.WithContext(ctx)
	var none sync.WaitGroup
	group.Go(func() error {
		network.Run(ctx)
		if ctx.Err() == nil {
			return errors.New("the backend stopped by itself")
		}
		return nil
	})
	group.Go(func() error {
		// Tells the scheduler that the node's network is there. Only clouds ever say it is not.
		if err := leases.CompleteLease(ctx, network.Lease(), &none); err != nil && ctx.Err() == nil {
			klog.Warningf("set the node's condition NetworkUnavailable: %v", err)
		}
		return nil
	})
	return group.Wait()
}

func newClient(o options) (kubernetes.Interface, error) {
	config, err := clientcmd.BuildConfigFromFlags("", o.kubeconfig)
	if err != nil {
		return nil, fmt.Errorf("access to the API server: %w", err)
	}
	config.QPS, config.Burst = 50, 100 // as the kubelet: each pod that starts is looked up
	client, err := kubernetes.NewForConfig(config)
	if err != nil {
		return nil, fmt.Errorf("access to the API server: %w", err)
	}
	return client, nil
}
