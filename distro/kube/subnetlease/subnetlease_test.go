package subnetlease

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

const randomMAC = "d2:11:22:33:44:55"

func network() netip.Prefix { return netip.MustParsePrefix("10.244.0.0/16") }

// honest returns node w-i, with the range 10.244.i.0/24 and the address 10.0.0.i. A lower i is older.
func honest(i int, changes ...func(*corev1.Node)) Claim {
	address, subnet := fmt.Sprint("10.0.0.", i), fmt.Sprintf("10.244.%d.0/24", i)
	n := &corev1.Node{
		ObjectMeta: metav1.ObjectMeta{Name: fmt.Sprint("w-", i), CreationTimestamp: metav1.Unix(int64(i), 0), Annotations: map[string]string{
			ManagedAnnotation: "true", BackendAnnotation: VXLAN, AddressAnnotation: address,
			DataAnnotation: DeriveMAC(netip.MustParsePrefix(subnet)).BackendData(),
		}},
		Spec:   corev1.NodeSpec{PodCIDR: subnet, PodCIDRs: []string{subnet}},
		Status: corev1.NodeStatus{Addresses: []corev1.NodeAddress{{Type: corev1.NodeInternalIP, Address: address}}},
	}
	for _, change := range changes {
		change(n)
	}
	return ClaimOf(n)
}

func annotate(key, value string) func(*corev1.Node) {
	return func(n *corev1.Node) { n.Annotations[key] = value }
}

func withMAC(mac string) func(*corev1.Node) {
	return annotate(DataAnnotation, `{"VNI":1,"VtepMAC":"`+mac+`"}`)
}

func withAddress(address string) func(*corev1.Node) {
	return func(n *corev1.Node) {
		n.Annotations[AddressAnnotation], n.Status.Addresses[0].Address = address, address
	}
}

func withRanges(cidrs ...string) func(*corev1.Node) {
	return func(n *corev1.Node) {
		n.Spec.PodCIDR, n.Spec.PodCIDRs = cidrs[0], cidrs
		withMAC(randomMAC)(n)
	}
}

// wantAccepted resolves claims in both orders, and returns the rejections.
func wantAccepted(t *testing.T, want string, incumbents map[MAC]netip.Addr, claims ...Claim) (rejected []Rejection) {
	t.Helper()
	for range 2 {
		var leases []Lease
		leases, rejected = Resolve(network(), claims, incumbents)
		var names []string
		for _, l := range leases {
			names = append(names, l.Node)
		}
		if got := strings.Join(names, " "); got != want {
			t.Errorf("accepted %q, want %q; rejected %v", got, want, rejected)
		}
		slices.Reverse(claims)
	}
	return rejected
}

// TestForgedLeases: the attacker w-1 is the oldest Node.
func TestForgedLeases(t *testing.T) {
	for name, c := range map[string]struct {
		forge  func(*corev1.Node)
		reason string
	}{
		"a control plane as range": {withRanges("10.0.0.11/32"), "not inside the pod range"},
		"the default route":        {withRanges("0.0.0.0/0"), "not inside the pod range"},
		"around the pod range":     {withRanges("10.244.0.0/15"), "not inside the pod range"},
		"a second range":           {withRanges("10.244.1.0/24", "fd00::/64"), "not inside the pod range"},
		"a range behind IPv6":      {withRanges("fd00::/64", "10.0.0.11/32"), "not inside the pod range"},
		"a mapped range":           {withRanges("::ffff:10.244.2.0/120"), "not inside the pod range"},
		"the whole pod range":      {withRanges("10.244.0.0/16"), "overlaps"},
		"a more specific range":    {withRanges("10.244.2.128/25"), "overlaps 10.244.2.0/24 of node w-2"},
		"one pod":                  {withRanges("10.244.3.7/32"), "overlaps 10.244.3.0/24 of node w-3"},
		"another address":          {annotate(AddressAnnotation, "10.0.0.2"), "not the Node's InternalIP"},
		"an external address": {func(n *corev1.Node) {
			n.Annotations[AddressAnnotation], n.Annotations[AddressAnnotation+"-overwrite"] = "192.0.2.1", "192.0.2.1"
			n.Status.Addresses = append(n.Status.Addresses, corev1.NodeAddress{Type: corev1.NodeExternalIP, Address: "192.0.2.1"})
		}, "not the Node's InternalIP"},
		"a pod's address":     {withAddress("10.244.2.5"), "inside the pod range"},
		"an IPv6 address":     {withAddress("fd00::1"), "not an IPv4 address"},
		"a mapped address":    {withAddress("::ffff:10.0.0.1"), "not an IPv4 address"},
		"loopback":            {withAddress("127.0.0.1"), "not an IPv4 address"},
		"a multicast address": {withAddress("224.0.0.1"), "not an IPv4 address"},
		"broadcast":           {withAddress("255.255.255.255"), "not an IPv4 address"},
		"no address":          {withAddress("0.0.0.0"), "not an IPv4 address"},
		"another backend":     {annotate(BackendAnnotation, "\x1b[2J\n"+strings.Repeat("x", 9999)), "its backend"},
		"no JSON":             {annotate(DataAnnotation, "{"), "malformed"},
		"no data":             {annotate(DataAnnotation, "null"), "VNI is 0"},
		"another VNI":         {annotate(DataAnnotation, `{"VNI":2,"VtepMAC":"`+randomMAC+`"}`), "VNI is 2"},
		"the zero MAC":        {withMAC("00:00:00:00:00:00"), "not a unicast"},
		"a multicast MAC":     {withMAC("01:00:5e:00:00:01"), "not a unicast"},
		"a long MAC":          {withMAC("0e:53:0a:f4:02:00:00:00"), "not a unicast"},
		"another node's MAC":  {withMAC("0e:53:0a:f4:02:00"), "belongs to another range"},
		"that MAC with dots":  {withMAC("0E53.0AF4.0200"), "belongs to another range"},
		"a future node's MAC": {withMAC("0e:53:0a:f4:09:00"), "belongs to another range"},
	} {
		t.Run(name, func(t *testing.T) {
			got := wantAccepted(t, "w-2 w-3", nil, honest(1, c.forge), honest(2), honest(3))
			if len(got) != 1 || got[0].Node != "w-1" || !strings.Contains(got[0].Reason, c.reason) || !strings.Contains(got[0].Remedy, "w-1") {
				t.Fatalf("rejected %v, want w-1 for %q", got, c.reason)
			}
			if len(got[0].Reason) > 200 || strings.ContainsAny(got[0].Reason, "\n\x1b") {
				t.Errorf("the reason is not one short line: %q", got[0].Reason)
			}
		})
	}
}

func TestHonestLeases(t *testing.T) {
	rejected := wantAccepted(t, "w-1 w-2 w-3 w-4 w-5 w-6", nil,
		honest(1, annotate(AddressAnnotation+"v6", "nonsense")),
		honest(2, withMAC("0e:53:12:34:56:78")), // random, with the prefix by chance
		honest(3, annotate(BackendAnnotation, HostGW), annotate(DataAnnotation, "null")),
		honest(4, annotate(BackendAnnotation, HostGW)),
		honest(5, withRanges("10.244.5.0/26")),
		honest(6, func(n *corev1.Node) { n.Status.Addresses[0].Type = corev1.NodeExternalIP }),
		honest(7, func(n *corev1.Node) { n.Annotations = nil }),
		honest(8, func(n *corev1.Node) { n.Annotations, n.Spec = nil, corev1.NodeSpec{} }))
	if len(rejected) > 0 {
		t.Errorf("rejected %v", rejected)
	}
}

func TestTheOlderNodeKeepsItsRange(t *testing.T) {
	wantAccepted(t, "w-2", nil, honest(2), honest(3, withRanges("10.244.2.0/24")))
	wantAccepted(t, "w-2", nil, honest(2), honest(3, withRanges("10.244.2.9/24")))
	wantAccepted(t, "w-2", nil, honest(2), honest(3, withRanges("10.244.2.0/25")))
	wantAccepted(t, "", nil, honest(2, func(n *corev1.Node) { n.Annotations = nil }), honest(3, withRanges("10.244.2.0/24")))
	// A range that has lost blocks no later node.
	wantAccepted(t, "w-1 w-3", nil, honest(1), honest(2, withRanges("10.244.0.0/16")), honest(3))
}

func TestSharedRandomMAC(t *testing.T) {
	first, second := honest(1, withMAC(randomMAC)), honest(2, withMAC(randomMAC))
	incumbents := map[MAC]netip.Addr{{0xd2, 0x11, 0x22, 0x33, 0x44, 0x55}: netip.MustParseAddr("10.0.0.2")}
	wantAccepted(t, "w-1", nil, first, second)
	wantAccepted(t, "w-2", incumbents, first, second)
	wantAccepted(t, "w-1", incumbents, first)
	// The attacker copies the address too, to look like the incumbent.
	wantAccepted(t, "w-1 w-2", incumbents, honest(1, withMAC(randomMAC), withAddress("10.0.0.2")), second)
}

func TestSharedAddress(t *testing.T) {
	wantAccepted(t, "w-1 w-2 w-3", nil, honest(1, withAddress("10.0.0.2")), honest(2), honest(3, withAddress("10.0.0.2")))
}
