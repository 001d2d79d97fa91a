package components

import (
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/slipway/slipway/internal/config"
)

// routed is a cluster with three pools: ARP finds one, and routers know the way to the others.
func routed(t *testing.T) *Input {
	t.Helper()
	in := load(t, "vip")
	one := func(address string) []config.AddressRange {
		a := netip.MustParseAddr(address)
		return []config.AddressRange{{First: a, Last: a}}
	}
	plain := config.Peer{Router: netip.MustParseAddr("10.9.0.1"), ASN: 64512, RouterASN: 64513, HoldTime: 9 * time.Second}
	signed := config.Peer{Router: netip.MustParseAddr("10.9.0.2"), ASN: 4200000001, RouterASN: 64513, HoldTime: 90 * time.Second, Nodes: map[string]string{"zone": "a"}, MD5: true}
	in.Cluster.AddressPools = []config.AddressPool{
		{Name: "local", Ranges: one("10.0.0.200")},
		{Name: "routed", Ranges: one("203.0.113.1"), Peers: []config.Peer{plain, signed}},
		{Name: "second", Ranges: one("203.0.113.2"), Peers: []config.Peer{plain}},
	}
	in.Logins.Routers = map[netip.Addr]string{signed.Router: "hunter2"}
	return in
}

// settingsOf are the objects that tell MetalLB of pools and routers.
func settingsOf(t *testing.T, in *Input) []*unstructured.Unstructured {
	t.Helper()
	objects, err := in.Objects()
	if err != nil {
		t.Fatal(err)
	}
	return slices.DeleteFunc(objects, func(o *unstructured.Unstructured) bool {
		return o.GetNamespace() != MetalLBNamespace || o.GetKind() != "Secret" && !strings.HasPrefix(o.GetAPIVersion(), "metallb.io/")
	})
}

func TestRouters(t *testing.T) {
	golden(t, "vip/routers.txt", yamlOf(t, settingsOf(t, routed(t))))
}

// TestRoutersAreRetired: whatever MetalLB is told is named among what stays, so that the rest goes. A password that this run does not know stays, too.
func TestRoutersAreRetired(t *testing.T) {
	in := routed(t)
	declared := map[string][]string{}
	for _, o := range settingsOf(t, in) {
		declared[o.GetAPIVersion()+" "+o.GetKind()] = append(declared[o.GetAPIVersion()+" "+o.GetKind()], o.GetName())
	}
	in.Logins.Routers = nil
	if slices.ContainsFunc(settingsOf(t, in), func(o *unstructured.Unstructured) bool { return o.GetKind() == "Secret" }) {
		t.Error("a password that is not known would be taken away")
	}
	stays := map[string][]string{}
	for _, o := range in.retiredAddresses() {
		names, _, err := unstructured.NestedStringSlice(o.Object, "except")
		if err != nil || o.GetName() != "" || o.GetNamespace() != MetalLBNamespace {
			t.Errorf("%v: %v", o.Object, err)
		}
		stays[o.GetAPIVersion()+" "+o.GetKind()] = names
	}
	if diff := cmp.Diff(declared, stays); diff != "" || len(declared) != 5 {
		t.Errorf("declared, and what stays: %s", diff)
	}
	in.Copy = true
	if left := settingsOf(t, in); len(left) > 0 {
		t.Errorf("a copy speaks with the original's routers: %v", left)
	}
}
