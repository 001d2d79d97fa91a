package kubeflags

import (
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/slipway/slipway/distro"
	"github.com/slipway/slipway/internal/bundle/pin"
	"github.com/slipway/slipway/internal/config/kubeversion"
)

// TestEveryReleaseHasItsTable: each known minor version has a table.
func TestEveryReleaseHasItsTable(t *testing.T) {
	releases, err := Kubernetes()
	if err != nil {
		t.Fatal(err)
	}
	var got []string
	for _, r := range releases {
		got = append(got, r.Version)
		for _, program := range []string{"kube-apiserver", "kube-controller-manager", "kube-scheduler", "kube-proxy", "kubelet"} {
			if !r.Has(program, "v") || !r.Has(program, "feature-gates") || len(r.FlagNames(program)) < 30 {
				t.Errorf("%s of %s: %q", program, r.Version, r.FlagNames(program))
			}
		}
		if len(r.Gates) < 100 {
			t.Errorf("%d feature gates of %s", len(r.Gates), r.Version)
		}
		checkStages(t, r)
	}
	var want []string
	for _, minor := range kubeversion.Known() {
		want = append(want, minor.Name())
	}
	if !slices.Equal(got, want) {
		t.Errorf("there are tables of %q, expected %q: make flags writes them", got, want)
	}
	for _, minor := range kubeversion.Known() {
		etcd, err := Etcd(minor.Newest)
		if err != nil {
			t.Fatal(err)
		}
		required, err := pin.Module{Dir: "../../../distro/etcd", Modfile: distro.StoredName(pin.EtcdModfile(minor.Newest))}.Required()
		if err != nil {
			t.Fatal(err)
		}
		if pinned := required["go.etcd.io/etcd/server/v3"]; !strings.HasPrefix(pinned, "v"+etcd.Version+".") {
			t.Errorf("the table is that of etcd %s, and Kubernetes %s gets %s: make flags writes it anew", etcd.Version, minor.Name(), pinned)
		}
		if !etcd.Has("etcd", "quota-backend-bytes") || etcd.Gates["TxnModeWriteWithSharedBuffer"] != (Gate{Stage: "BETA", On: true}) {
			t.Errorf("%+v", etcd)
		}
		checkStages(t, etcd)
	}
}

func checkStages(t *testing.T, r *Release) {
	t.Helper()
	for name, g := range r.Gates {
		switch g.Stage {
		case "ALPHA", "BETA", "GA", "DEPRECATED":
		default:
			t.Errorf("feature gate %s of %s is %+v", name, r.Version, g)
		}
	}
}

func TestGate(t *testing.T) {
	for text, want := range map[string]Gate{
		"ALPHA off": {Stage: "ALPHA"}, "GA on locked": {"GA", true, true}, "DEPRECATED off locked": {"DEPRECATED", false, true},
	} {
		var got Gate
		if err := got.UnmarshalText([]byte(text)); err != nil || got != want {
			t.Errorf("%q: %+v, %v", text, got, err)
		}
	}
	if err := new(Gate).UnmarshalText([]byte("ALPHA")); err == nil {
		t.Error("a gate that is neither on nor off was read")
	}
}

func TestSettings(t *testing.T) {
	got := ParseGates(" A=true, kube:B=false,,C ")
	if want := []GateSetting{{"A", "true"}, {"kube:B", "false"}, {"C", ""}}; !reflect.DeepEqual(got, want) {
		t.Errorf("%q", got)
	}
}

func TestRemovedKinds(t *testing.T) {
	r := Release{Kinds: map[string]string{"example.k8s.io/v1beta2": "Widget Gadget"}}
	for kind, want := range map[[2]string]bool{
		{"example.k8s.io/v1beta2", "Gadget"}: false, {"example.k8s.io/v1beta2", "Gad"}: true,
		{"example.k8s.io/v1alpha1", "Gadget"}: true, {"beta.k8s.io/v1", "Gadget"}: false, {"v1", "Pod"}: false,
	} {
		if got := r.Removed(kind[0], kind[1]); got != want {
			t.Errorf("%v: removed is %t", kind, got)
		}
	}
	all, err := Kubernetes()
	if err != nil {
		t.Fatal(err)
	}
	for _, r := range all[1:] { // the oldest is never the target of an upgrade
		if len(r.Kinds) == 0 {
			t.Errorf("the table of %s has no kinds: run make flags", r.Version)
		}
	}
}
