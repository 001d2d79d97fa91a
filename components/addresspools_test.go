package components

import (
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/config"
)

// withPool is a cluster with a pool of addresses, and the objects that this adds.
func withPool(t *testing.T, name string) (*Input, []*unstructured.Unstructured) {
	t.Helper()
	in := load(t, name)
	before, err := in.Objects()
	if err != nil {
		t.Fatal(err)
	}
	address := in.Cluster.Nodes[0].Address
	in.Cluster.AddressPools = []config.AddressPool{{Name: "public", Ranges: []config.AddressRange{{First: address, Last: address.Next()}}}}
	after, err := in.Objects()
	if err != nil {
		t.Fatal(err)
	}
	return in, slices.DeleteFunc(after, func(o *unstructured.Unstructured) bool {
		return slices.ContainsFunc(before, func(b *unstructured.Unstructured) bool {
			return b.GetKind() == o.GetKind() && b.GetNamespace() == o.GetNamespace() && b.GetName() == o.GetName()
		})
	})
}

// TestAddresses shows what a pool adds, apart from what the kinds of objects look like.
func TestAddresses(t *testing.T) {
	in, added := withPool(t, "vip")
	var own []*unstructured.Unstructured
	kinds := map[string]bool{}
	for _, o := range added {
		if o.GetKind() == "CustomResourceDefinition" {
			kinds[o.GetName()] = true
		} else {
			own = append(own, o)
		}
	}
	golden(t, "vip/addresses.txt", in.hide()(yamlOf(t, own)))

	in.Cluster.AddressPools = nil
	gone := map[string]bool{}
	for _, o := range in.retiredAddresses() {
		if o.GetKind() == "CustomResourceDefinition" {
			gone[o.GetName()] = true
		}
	}
	if diff := cmp.Diff(kinds, gone); diff != "" || len(kinds) < 9 {
		t.Errorf("the kinds that come, and those that go: %s", diff)
	}
}

// TestEverythingOfAPoolGoes: what is not in the namespace is listed by name.
func TestEverythingOfAPoolGoes(t *testing.T) {
	in, added := withPool(t, "vip")
	in.Cluster.AddressPools = nil
	retired := in.RetiredObjects()
	for _, o := range added {
		if o.GetNamespace() != MetalLBNamespace && !slices.ContainsFunc(retired, func(r *unstructured.Unstructured) bool {
			return r.GetKind() == o.GetKind() && r.GetName() == o.GetName()
		}) {
			t.Errorf("%s %s stays", o.GetKind(), o.GetName())
		}
	}
}

// TestCopiesHaveNoAddresses: a restored cluster whose original may run is without MetalLB, and its control planes know why.
func TestCopiesHaveNoAddresses(t *testing.T) {
	in, _ := withPool(t, "vip")
	image := func(name string) bool {
		_, there := in.state(t, name)["image slipway.local/metallb:v1"]
		return there
	}
	if !image("cp-1") || !image("w-1") {
		t.Error("MetalLB's image is missing")
	}
	in.Copy = true
	if image("cp-1") || image("w-1") {
		t.Error("a copy could start speakers")
	}
	if text := string(in.file(t, "cp-1", layout.Copy)); !strings.Contains(text, "--replaces-original") {
		t.Errorf("the mark says %q", text)
	}
	objects, err := in.Objects()
	if err != nil || slices.ContainsFunc(objects, func(o *unstructured.Unstructured) bool { return o.GetNamespace() == MetalLBNamespace }) {
		t.Errorf("a copy has MetalLB, %v", err)
	}
	if !slices.ContainsFunc(in.RetiredObjects(), func(o *unstructured.Unstructured) bool { return o.GetName() == MetalLBNamespace }) {
		t.Error("what the archive had stays")
	}
}
