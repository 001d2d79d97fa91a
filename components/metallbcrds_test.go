package components

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
)

func crdNames(objects []*unstructured.Unstructured) (names []string) {
	for _, o := range objects {
		if o.GetKind() == "CustomResourceDefinition" {
			names = append(names, o.GetName())
		}
	}
	return names
}

// If this test fails after an update of MetalLB, correct namedCRDs and raise bundle.FormatVersion.
func TestCRDsAreThoseOfThePinnedMetalLB(t *testing.T) {
	if testing.Short() {
		t.Skip("the module of the add-ons needs the pinned release of Go: run make unit")
	}
	dir, err := exec.Command("go", "list", "-C", "../distro/addons", "-find", "-f", "{{.Module.Dir}}", "go.universe.tf/metallb/controller").Output()
	if err != nil {
		t.Fatal(err)
	}
	files, err := filepath.Glob(strings.TrimSpace(string(dir)) + "/config/crd/bases/*.yaml")
	if err != nil {
		t.Fatal(err)
	}
	in, _ := withPool(t, "vip")
	in.Payload.CRDs = ""
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		in.Payload.CRDs += "---\n" + string(text) + "\n"
	}
	objects, err := in.Objects()
	if err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(crdNames(namedCRDs()), crdNames(objects)); diff != "" {
		t.Error(diff)
	}
}

func TestBundleMayHoldOnlyKnownCRDs(t *testing.T) {
	in, _ := withPool(t, "vip")
	for text, want := range map[string]string{
		"apiVersion: rbac.authorization.k8s.io/v1\nkind: ClusterRoleBinding\nmetadata: {name: bgppeers.metallb.io}": "ClusterRoleBinding",
		"apiVersion: apiextensions.k8s.io/v1\nkind: CustomResourceDefinition\nmetadata: {name: news.metallb.io}":    "news.metallb.io",
		"kind: [": "read the bundle's CRDs",
	} {
		in.Payload.CRDs = text
		if _, err := in.Objects(); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %v, want an error with %q", text, err, want)
		}
	}
}

// Manifests are checked before a bundle is opened.
func TestUserMayNotDeclareCRDsBesideAPool(t *testing.T) {
	in, _ := withPool(t, "vip")
	owns, err := (&Input{Cluster: in.Cluster}).ManagedObjectFilter()
	if err != nil {
		t.Fatal(err)
	}
	if !owns(object("apiextensions.k8s.io/v1", "CustomResourceDefinition", "", "ipaddresspools.metallb.io")) {
		t.Error("the CRD of pools would be the user's")
	}
}
