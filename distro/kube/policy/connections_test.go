package policy

import (
	"errors"
	"fmt"
	"net/netip"
	"testing"
	"time"

	"golang.org/x/sys/unix"
	networkingv1 "k8s.io/api/networking/v1"
)

// pass is a call of closeConnections that lasts until the test sends its result.
type pass struct {
	match  func(connection) bool
	result chan error
}

// holdPasses replaces the kernel for c. It returns a function that waits for the next pass.
func holdPasses(t *testing.T, c *closer) (next func() pass) {
	passes := make(chan pass, 1)
	c.closeConnections = func(_ []netip.Addr, match func(connection) bool) error {
		p := pass{match, make(chan error)}
		passes <- p
		select {
		case err := <-p.result:
			return err
		case <-t.Context().Done():
			return nil
		}
	}
	return func() pass {
		t.Helper()
		select {
		case p := <-passes:
			return p
		case <-time.After(patience):
			t.Fatal("no pass has begun")
			return pass{}
		}
	}
}

func udp(from, to netip.Addr) connection {
	return connection{protocol: unix.IPPROTO_UDP, from: from, to: netip.AddrPortFrom(to, 80)}
}

func TestCloserLosesNoRequest(t *testing.T) {
	c := newCloser()
	next := holdPasses(t, c)
	go c.run(t.Context())
	c.commit(true)
	running := next()
	for range 10 {
		c.commit(true)
	}
	running.result <- nil
	next().result <- errors.New("no memory")
	retry := next()
	if *c.failure.Load() == nil {
		t.Error("the failure is not reported")
	}
	retry.result <- nil
	(&testNode{host: &host{t: t}}).eventually(func() error {
		if left := c.pending.Load(); left != 0 {
			return fmt.Errorf("%d requests are left, want one pass to serve all", left)
		}
		return *c.failure.Load()
	})
}

func TestARunningPassFollowsTheRules(t *testing.T) {
	pod := addressesOf(0, 2)[0]
	closed := rules{isolated: map[direction]map[netip.Addr][]*policy{ingress: {pod: nil}}}
	c := newCloser()
	next := holdPasses(t, c)
	go c.run(t.Context())
	c.commit(true)
	running := next()
	expect := func(want bool, when string) {
		if got := running.match(udp(addressesOf(1, 2)[0], pod)); got != want {
			t.Errorf("%s: closed is %t, want %t", when, got, want)
		}
	}
	c.prepare(closed)
	expect(false, "before the kernel forbids the connection")
	c.commit(true)
	expect(true, "when the kernel forbids it")
	c.prepare(rules{})
	expect(false, "when the kernel may allow it again")
	c.commit(false)
	expect(false, "when the kernel allows it again")
}

// restartHolding restarts the enforcer. The first pass of each chosen closer never ends.
func (n *testNode) restartHolding(t *testing.T, choose func(*Enforcer) []*closer) {
	n.stop()
	n.enforcer = New(n.api, n.options)
	for _, c := range choose(n.enforcer) {
		holdPasses(t, c)
	}
	n.run()
}

func TestLargePoliciesDelayNoOtherPod(t *testing.T) {
	n := newNode(t)
	n.restartHolding(t, func(e *Enforcer) []*closer { return []*closer{e.slow} })
	n.localPod("large", 2)
	n.put("large", largeIngress("large"))
	n.sync()
	if n.enforcer.slow.pending.Load() == 0 {
		t.Fatal("the large policy has started no slow pass")
	}
	web, cart := n.localPod("web", 3), n.remotePod("shop", "cart", 2)
	open := cart.connect(web.addresses[0], "udp/80")
	n.put("test", onlyDB)
	n.sync()
	n.awaitPasses(n.enforcer.fast)
	if exchange(open, silence) == nil {
		t.Error("a forbidden connection goes on")
	}
}

// largeIngress allows the port 81 and many others, but not 80.
func largeIngress(app string) string {
	spec := "podSelector: {matchLabels: {app: " + app + "}}, policyTypes: [Ingress], ingress: [{ports: ["
	for i := range maxFastComparisons + 1 {
		spec += fmt.Sprintf("{port: %d},", 81+i)
	}
	return spec + "]}]"
}

func TestLargePoliciesCloseConnections(t *testing.T) {
	n := newNode(t)
	web, cart := n.localPod("web", 2), n.remotePod("shop", "cart", 2)
	forbidden, allowed := cart.connect(web.addresses[0], "tcp/80"), cart.connect(web.addresses[0], "tcp/81")
	n.enforce("test", largeIngress("web"))
	must(t, exchange(allowed, patience))
	if exchange(forbidden, silence) == nil {
		t.Error("a forbidden connection goes on")
	}
}

func TestANewPodInheritsNoConnection(t *testing.T) {
	n := newNode(t)
	n.restartHolding(t, func(e *Enforcer) []*closer { return []*closer{e.fast, e.slow} })
	n.put("test", toWeb+", ingress: []")
	n.put("out", fromWeb)
	address, cart := n.localPod("old", 2), n.remotePod("shop", "cart", 2)
	in, out := cart.connect(address.addresses[0], "udp/80"), address.connect(cart.addresses[1], "udp/80")
	must(t, n.api.Tracker().Add(newPod("shop", "web", "here")))
	n.attach("web", address)
	if exchange(in, silence) == nil || exchange(out, silence) == nil {
		t.Error("a connection of the address's last pod goes on")
	}
}

// Each shape fits the budget, and makes a linear search long.
func TestTheFastPassHasBoundedWork(t *testing.T) {
	for name, add := range map[string]func(*fixture){
		"ports":     func(f *fixture) { f.addPolicy("large", nil, times(19_000, port)) },
		"selectors": func(f *fixture) { f.addPolicy("large", times(1000, oneApp), nil) },
		"names":     func(f *fixture) { f.addPolicy("large", nil, times(1000, portByName)) },
		"policies": func(f *fixture) {
			times(3000, func(i int) *networkingv1.NetworkPolicy { return f.addPolicy("large", peers{block(i)}, nil) })
		},
	} {
		var f fixture
		f.addPods("large", "here", 1)
		small := f.addPods("small", "here", 1)
		add(&f)
		f.addPolicy("small", times(10, block), times(10, port))
		fast, complete := f.compile().withoutLargePods()
		if complete || fast.allow(udp(addressesOf(1, 2)[0], small)) {
			t.Errorf("%s: want a slow pass for the large pod, and the fast one for the small pod", name)
		}
		for d, pods := range fast.isolated {
			for pod, policies := range pods {
				work := 0
				for _, p := range policies {
					for _, a := range p.allowances {
						work += 1 + len(a.groups) + len(a.ranges) + len(a.named)
					}
				}
				if work > maxFastComparisons {
					t.Errorf("%s: %d comparisons for the %s of %s, want at most %d", name, work, d, pod, maxFastComparisons)
				}
			}
		}
	}
}

func TestManyBlocksTakeFewComparisons(t *testing.T) {
	const blocks = 39_000
	var f fixture
	pod := f.addPods("shop", "here", 1)
	np := f.addPolicy("shop", times(blocks, func(i int) networkingv1.NetworkPolicyPeer { return block(blocks - 1 - i) }), nil)
	np.Spec.PolicyTypes = []networkingv1.PolicyType{networkingv1.PolicyTypeEgress}
	r := f.compile()
	if got := r.isolated[egress][pod][0].comparisons; got > 20 {
		t.Fatalf("%d comparisons for each connection, want at most 20", got)
	}
	for i := range blocks {
		peer := netip.MustParsePrefix(outside(i)).Addr()
		if !r.allow(udp(pod, peer)) || r.allow(udp(pod, peer.Next())) {
			t.Fatalf("want %s allowed, and the next address forbidden", peer)
		}
	}
}
