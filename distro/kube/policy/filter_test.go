package policy

import (
	"errors"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
)

const (
	toWeb   = "podSelector: {matchLabels: {app: web}}, policyTypes: [Ingress]"
	fromWeb = "podSelector: {matchLabels: {app: web}}, policyTypes: [Egress]"
	onlyDB  = toWeb + ", ingress: [{from: [{podSelector: {matchLabels: {app: db}}}]}]"
)

// TestPolicies sends real packets between the pod web and four peers, both ways, by IPv4 and IPv6. Connections that were open before the policy
// must fare like new ones.
func TestPolicies(t *testing.T) {
	n := newNode(t)
	web := n.localPod("web", 2)
	peers := map[string]*host{"db": n.localPod("db", 3), "cart": n.remotePod("shop", "cart", 2), "stranger": n.remotePod("other", "db", 3), "node": n.host}
	for _, c := range []struct {
		policy  string
		in, out string // what is allowed: "all", or a list of PEER, PORT and PEER:PORT
	}{
		{toWeb, "node", "all"},
		{fromWeb, "all", ""},
		{toWeb + ", ingress: [{}]", "all", "all"},
		{onlyDB, "node db", "all"},
		{toWeb + ", ingress: [{from: [{podSelector: {}}], ports: [{port: 80}]}]", "node db:tcp/80 cart:tcp/80", "all"},
		{toWeb + ", ingress: [{from: [{namespaceSelector: {matchLabels: {name: other}}}]}, {ports: [{protocol: UDP}]}]", "node stranger udp/80", "all"},
		{toWeb + ", ingress: [{from: [{namespaceSelector: {}, podSelector: {matchLabels: {app: db}}}]}]", "node db stranger", "all"},
		{toWeb + ", ingress: [{ports: [{port: admin}, {port: unknown}, {port: 80, protocol: SCTP}]}]", "node tcp/81", "all"},
		{toWeb + ", ingress: [{from: [{}, {ipBlock: {cidr: nonsense}}]}]", "node", "all"},
		{toWeb + ", ingress: [{from: [" + strings.Repeat("{podSelector: {}},", clusterSize{}.maxLoan()[nftRules]) + "]}, {ports: [{port: 81}]}]", "node tcp/81", "all"},
		{fromWeb + ", egress: [{ports: [{port: admin}]}]", "all", "db:tcp/81 cart:tcp/81 stranger:tcp/81"},
		{fromWeb + ", egress: [{ports: [{port: 70, endPort: 80}]}]", "all", "tcp/80"},
		{fromWeb + `, egress: [{to: [{ipBlock: {cidr: 0.0.0.0/0, except: [010.244.0.7/24, 10.244.0.0/25, 10.244.1.3/32, 10.244.1.3/32]}},
			{ipBlock: {cidr: "::/0", except: ["fd00::/64", "fd00:1::3/128"]}}]}]`, "all", "cart"},
	} {
		n.enforce("test", toWeb+", ingress: [{}]")
		var checks []func()
		check := func(from *host, to netip.Addr, peer, port, allowed string) {
			want := slices.ContainsFunc(strings.Fields(allowed), func(a string) bool { return a == "all" || a == peer || a == port || a == peer+":"+port })
			open := from.connect(to, port)
			checks = append(checks, func() { from.expect(want, to, port) }, func() {
				if err := exchange(open, waitFor(want)); (err == nil) != want {
					t.Errorf("open connection from %s to %s %s: error %v; want an answer: %t", open.LocalAddr(), to, port, err, want)
				}
			})
		}
		for name, peer := range peers {
			for _, port := range []string{"tcp/80", "tcp/81", "udp/80"} {
				for family := range 2 {
					check(peer, web.addresses[family], name, port, c.in)
					check(web, peer.addresses[family], name, port, c.out)
				}
			}
		}
		n.enforce("test", c.policy)
		var all sync.WaitGroup
		for _, check := range checks {
			all.Add(1)
			go func() { defer all.Done(); check() }()
		}
		if all.Wait(); t.Failed() {
			t.Fatalf("that was with {%s}\n%s", c.policy, shell(t, "nft list ruleset"))
		}
	}
}

// connect returns a connection that has been answered.
func (h *host) connect(to netip.Addr, port string) net.Conn {
	h.t.Helper()
	conn, err := h.dial(to, port, patience)
	must(h.t, err)
	h.t.Cleanup(func() { conn.Close() })
	must(h.t, exchange(conn, patience))
	return conn
}

func TestServicesAreJudgedByTheirPods(t *testing.T) {
	n, service := newNode(t), netip.MustParseAddr("10.96.0.2")
	n.localPod("web", 2)
	db, cart := n.localPod("db", 3), n.localPod("cart", 4)
	allowed, forbidden := db.connect(service, "tcp/8000"), cart.connect(service, "tcp/8000")
	n.enforce("test", toWeb+", ingress: [{from: [{podSelector: {matchLabels: {app: db}}}], ports: [{port: 80}]}]")
	must(t, exchange(allowed, patience))
	if exchange(forbidden, silence) == nil {
		t.Error("a forbidden connection to the Service goes on")
	}
	db.expect(true, service, "tcp/8000")
	cart.expect(false, service, "tcp/8000")
}

// The server may open connections to the client. That must not bring back one that the client had opened.
func TestAClosedConnectionIsNotOpenedFromTheOtherSide(t *testing.T) {
	n := newNode(t)
	web, cart := n.localPod("web", 2), n.remotePod("shop", "cart", 2)
	var listener net.Listener
	var err error
	web.inside(func() { listener, err = net.Listen("tcp", ":82") })
	must(t, err)
	defer listener.Close()
	client, err := cart.dial(web.addresses[0], "tcp/82", patience)
	must(t, err)
	defer client.Close()
	server, err := listener.Accept()
	must(t, err)
	defer server.Close()
	n.enforce("test", toWeb)
	for _, conn := range []net.Conn{server, client} {
		if err := exchange(conn, patience); !errors.Is(err, syscall.ECONNRESET) {
			t.Errorf("%s: got %v, want a reset", conn.LocalAddr(), err)
		}
	}
}
