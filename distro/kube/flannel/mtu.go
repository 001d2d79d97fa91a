package flannel

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"time"

	"k8s.io/client-go/tools/cache"
	"k8s.io/klog/v2"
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
	peers     *peerWatch
	address   netip.Addr
	backend   string
	fixed     int                 // the pods' MTU; 0: it is detected
	configure func(mtu int) error // for new pods

	mtu    int       // that pods have
	larger time.Time // since when a larger one has been found
}

// start lets pods start.
func (l *links) start(ctx context.Context) error {
	if !cache.WaitForCacheSync(ctx.Done(), l.peers.synced) {
		return ctx.Err()
	}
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
		case <-l.peers.changed:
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
	iface, err := externalInterface(l.address.String())
	if err != nil {
		return err
	}
	link := iface.Iface.MTU
	own, others := l.peers.list()
	tunnel := l.backend == vxlanBackend || slices.ContainsFunc(others, func(p peer) bool { return p.backend == vxlanBackend })
	found := podMTU(l.fixed, link, tunnel, others, func() []int { return pathMTUs(l.address, others) })
	if mtu := l.settle(found, time.Now()); mtu != l.mtu {
		if err := l.configure(mtu); err != nil {
			return fmt.Errorf("configure new pods: %w", err)
		}
		klog.Infof("pods have MTU %d; %s has %d", mtu, iface.IfaceName, link)
		l.mtu = mtu
	}
	if tunnel {
		err = resizeLink(tunnelName, l.mtu)
	} else {
		err = removeTunnel(others)
	}
	err = errors.Join(err, resizePods(podNamespaces, l.mtu))
	if own.linkMTU != link || own.podMTU != l.mtu {
		err = errors.Join(err, l.peers.announce(ctx, link, l.mtu))
	}
	return err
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
