package flannel

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"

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
	if _, err := externalInterface(o.nodeIP); err != nil {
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
	group.Go(func() error { return connect(ctx, o, client, config, &state) })
	if err := group.Wait(); err != nil && !errors.Is(err, context.Canceled) {
		return err
	}
	klog.Info("asked to stop: the network stays as it is")
	return nil
}

// connect joins this node to the network and follows the other nodes until ctx ends.
func connect(ctx context.Context, o options, client kubernetes.Interface, config *netConf, state *health) error {
	node, err := awaitPodCIDR(ctx, client, o.nodeName)
	if err != nil {
		return err
	}
	// A node that changes its backend must be able to change its routes as soon as it has announced that.
	nodes := watchNodes(ctx, client)
	if !cache.WaitForCacheSync(ctx.Done(), nodes.synced) {
		return ctx.Err()
	}
	own, err := newOwnLease(client, config, node, o.nodeIP)
	if err != nil {
		return err
	}
	subnets, was := own.subnets(), readPrevious(o.subnetFile)
	state.podRange.Store(&subnets[0])
	routers, err := own.register(ctx, was)
	if err != nil {
		return err
	}
	group, ctx := errgroup.WithContext(ctx)
	for _, r := range routers {
		if err := r.start(ctx, nodes); err != nil {
			return err
		}
		rules := firewall{config: config, network: r.network, subnet: r.own.Subnet}
		if err := rules.start(ctx, was); err != nil {
			return err
		}
		group.Go(func() error { return repair.Keep(ctx, rules.repair) })
	}
	ports := hostPorts{results: cniResults, portmap: filepath.Join(cniPrograms, "portmap"),
		nftables: hostPortsUseNFTables(o.cniConfDir, was, config.EnableNFTables)}
	sized := links{client: client, routers: routers, fixed: o.mtu, configure: func(mtu int) error {
		if err := writeSubnetFile(o.subnetFile, config, subnets, mtu); err != nil {
			return fmt.Errorf("write %s: %w", o.subnetFile, err)
		}
		return writeConflist(o.cniConfDir, newConflist(subnets, mtu, ports.nftables).withPolicies(o.policies))
	}}
	if err := sized.start(ctx); err != nil {
		return err
	}
	go sized.keep(ctx)
	state.ready.Store(true)
	klog.Infof("pods of node %s have %s, over %s %s", o.nodeName, subnets, config.Backend.Type, routers[0].iface)
	go own.markAvailable(ctx)
	group.Go(func() error { return repair.Keep(ctx, ports.repair) })
	group.Go(func() error {
		loss := own.awaitLoss(ctx, nodes)
		if loss == "" {
			return nil
		}
		if loss == rangeLost { // a new Node is Ready at once, and its pods must not get addresses of the old range
			if err := writeConflist(o.cniConfDir, closedConflist(subnets, ports.nftables)); err != nil {
				return err
			}
		}
		return repair.Restart(ctx, string(loss))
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
