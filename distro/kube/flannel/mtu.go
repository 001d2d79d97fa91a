package flannel

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"k8s.io/client-go/kubernetes"
	"k8s.io/klog/v2"

	"github.com/slipway/slipway/distro/kube/subnetlease"
)

const (
	// lookRest is the time between two looks at links and routes while nothing changes.
	lookRest = 30 * time.Second
	// lookAgain follows a change. By then pods that were just starting have their interfaces.
	lookAgain = 2 * time.Second
	// raiseAfter is how long a larger MTU must hold. A router's report may get lost.
	raiseAfter = 5 * time.Second
)

// links keeps the node's interfaces fit for the paths to the other nodes: their MTU, and whether there is a tunnel.
type links struct {
	client    kubernetes.Interface
	routers   []*router
	fixed     int                 // the pods' MTU; 0: it is detected
	configure func(mtu int) error // for new pods

	mtu    int       // that pods have
	larger time.Time // since when a larger one has been found
}

// start lets pods start.
func (l *links) start(ctx context.Context) error {
	err := l.look(ctx)
	if err != nil && l.mtu != 0 {
		klog.Error(err) // new pods are served, and keep tries the rest again
		return nil
	}
	return err
}

// keep looks again whenever a node announces something, and from time to time, until ctx ends.
func (l *links) keep(ctx context.Context) {
	for rest := lookAgain; ; {
		select {
		case <-ctx.Done():
			return
		case <-l.routers[0].changed:
			rest = lookAgain
		case <-time.After(rest):
			rest = lookRest
		}
		before := l.mtu
		if err := l.look(ctx); err != nil && ctx.Err() == nil {
			klog.Error(err)
		}
		if l.mtu != before || !l.larger.IsZero() {
			rest = lookAgain
		}
	}
}

func (l *links) look(ctx context.Context) error {
	link, found, floor := math.MaxInt, math.MaxInt, 0
	tunnels := map[family]bool{}
	for _, r := range l.routers {
		iface, err := externalInterface(r.own.Address)
		if err != nil {
			return err
		}
		f := r.family()
		_, others := r.peers()
		tunnels[f] = r.own.Backend == subnetlease.VXLAN || slices.ContainsFunc(others, func(p peer) bool { return p.Backend == subnetlease.VXLAN })
		found = min(found, podMTU(f, l.fixed, iface.MTU, tunnels[f], others, func() []int { return pathMTUs(r.own.Address, others) }))
		link, floor = min(link, iface.MTU), max(floor, f.leastMTU) // below its floor, the kernel turns IPv6 off
	}
	if mtu := l.settle(max(found, floor), time.Now()); mtu != l.mtu {
		if err := l.configure(mtu); err != nil {
			return fmt.Errorf("configure new pods: %w", err)
		}
		klog.Infof("pods have MTU %d; the node has %d", mtu, link)
		l.mtu = mtu
	}
	var failures []error
	for f, needed := range tunnels {
		if needed {
			failures = append(failures, resizeLink(f.tunnel, l.mtu))
		} else {
			failures = append(failures, removeTunnel(f))
		}
	}
	failures = append(failures, resizePods(podNamespaces, l.mtu))
	announced, _ := l.routers[0].peers()
	if now := (mtus{linkMTU: link, podMTU: l.mtu}); now != announced {
		failures = append(failures, announceMTUs(ctx, l.client, l.routers[0].own.Node, now))
	}
	return errors.Join(failures...)
}

// settle returns the MTU to use now: a smaller one at once, a larger one once it has held.
func (l *links) settle(found int, now time.Time) int {
	if l.mtu != 0 && found > l.mtu {
		if l.larger.IsZero() {
			l.larger = now
		}
		if now.Sub(l.larger) < raiseAfter {
			return l.mtu
		}
	}
	l.larger = time.Time{}
	return found
}
