package policy

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"sync/atomic"
	"time"

	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netlink/nl"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/klog/v2"

	"github.com/slipway/slipway/distro/kube/netdump"
)

// closer closes forbidden connections in the background. That takes connections × rules, and no budget limits the connections.
// Calls of prepare and commit must not overlap.
type closer struct {
	closeConnections func(local []netip.Addr, match func(connection) bool) error // tests replace it

	rules   atomic.Pointer[transition]
	pending atomic.Int64 // requests that no successful pass has served yet
	wake    chan struct{}
	failure atomic.Pointer[error] // of the last pass
}

// transition has the rules that the kernel may hold. Both are the same, except during a change and after a failed one.
type transition struct{ from, to rules }

func newCloser() *closer {
	c := &closer{closeConnections: closeConnections, wake: make(chan struct{}, 1)}
	c.rules.Store(&transition{})
	c.failure.Store(new(error))
	return c
}

// prepare must be called before r goes into the kernel. From then on, the connections that r allows stay, also in a pass that has begun.
func (c *closer) prepare(r rules) { c.rules.Store(&transition{c.rules.Load().from, r}) }

// commit records that the kernel has the prepared rules. If they may forbid open connections, it requests a pass.
func (c *closer) commit(narrowed bool) {
	r := c.rules.Load().to
	c.rules.Store(&transition{r, r})
	if narrowed {
		c.pending.Add(1)
		select {
		case c.wake <- struct{}{}:
		default:
		}
	}
}

// run serves requests until ctx ends. One pass serves all that came before it began. A failed pass is repeated.
func (c *closer) run(ctx context.Context) {
	for ctx.Err() == nil {
		requests := c.pending.Load()
		if requests == 0 {
			select {
			case <-ctx.Done():
			case <-c.wake:
			}
			continue
		}
		start := time.Now()
		err := c.closeConnections(c.rules.Load().from.local, func(conn connection) bool {
			now := c.rules.Load()
			return ctx.Err() == nil && !now.from.allow(conn) && !now.to.allow(conn)
		})
		pause := min(time.Since(start), checkPeriod)
		if err == nil {
			c.pending.Add(-requests)
		} else {
			err, pause = fmt.Errorf("close forbidden connections: %w", err), checkPeriod
			klog.Errorf("NetworkPolicies: %v", err)
		}
		c.failure.Store(&err)
		time.Sleep(pause)
	}
}

// closeConnections makes the kernel forget the connections that match, in the address families of local. Their next packet then meets the rules.
func closeConnections(local []netip.Addr, match func(connection) bool) error {
	families := sets.New[netlink.InetFamily]()
	for _, address := range local {
		families.Insert(netlink.InetFamily(nl.GetIPFamily(address.AsSlice())))
	}
	own, err := netdump.Addresses(nil, netlink.FAMILY_ALL)
	if err != nil {
		return err
	}
	filter := flowFilter{match, sets.New[netip.Addr]()}
	for _, a := range own {
		filter.node.Insert(addressOf(a.IP))
	}
	for family := range families {
		closed, err := netdump.Retry(func() (uint, error) { return netlink.ConntrackDeleteFilters(netlink.ConntrackTable, family, filter) })
		if err != nil {
			return err
		}
		if closed > 0 {
			klog.Infof("closed %d connections that NetworkPolicies do not allow", closed)
		}
	}
	return nil
}

// flowFilter chooses among the kernel's connections.
type flowFilter struct {
	match func(connection) bool
	node  sets.Set[netip.Addr]
}

// MatchConntrackFlow looks at who answers: the first packet may have gone to the address of a Service.
func (f flowFilter) MatchConntrackFlow(flow *netlink.ConntrackFlow) bool {
	from := addressOf(flow.Forward.SrcIP)
	return f.match(connection{
		protocol: flow.Forward.Protocol, from: from, fromNode: f.node.Has(from),
		to: netip.AddrPortFrom(addressOf(flow.Reverse.SrcIP), flow.Reverse.SrcPort),
	})
}

func addressOf(ip net.IP) netip.Addr {
	address, _ := netip.AddrFromSlice(ip) // without an address, it is no pod's
	return address.Unmap()
}
