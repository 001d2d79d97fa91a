package kube

import (
	"fmt"
	"path"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/kubernetes/fake"

	"github.com/slipway/slipway/internal/base/layout"
)

// TestDefaultClass: a new StorageClass is the default one only where no other is, and what users say later stays.
func TestDefaultClass(t *testing.T) {
	class := func(name, is string) runtime.Object {
		return &storagev1.StorageClass{ObjectMeta: metav1.ObjectMeta{Name: name, Annotations: map[string]string{defaultClass: is}}, Provisioner: "ours"}
	}
	for name, test := range map[string]struct {
		there []runtime.Object
		want  string
	}{
		"no other":            {nil, "true"},
		"another, no default": {[]runtime.Object{class("ceph", "false")}, "true"},
		"another default":     {[]runtime.Object{class("ceph", "true")}, "false"},
		"switched off":        {[]runtime.Object{class("local", "false")}, "false"},
		"volumes by hand":     {[]runtime.Object{&corev1.PersistentVolume{ObjectMeta: metav1.ObjectMeta{Name: "nfs"}}}, "false"},
		"an old default":      {[]runtime.Object{&storagev1.StorageClass{ObjectMeta: metav1.ObjectMeta{Name: "ceph", Annotations: map[string]string{defaultClassBeta: "true"}}}}, "false"},
		"both":                {[]runtime.Object{class("ceph", "true"), class("local", "true")}, "true"},
	} {
		typed := fake.NewClientset()
		for _, c := range test.there {
			if err := typed.Tracker().Add(c); err != nil {
				t.Fatal(err)
			}
		}
		own := object("StorageClass", "", "local")
		own.Object["provisioner"] = "ours"
		got, err := (&Client{Typed: typed}).withDefaultClass(t.Context(), own)
		if err != nil || got.GetAnnotations()[defaultClass] != test.want {
			t.Errorf("%s: %v, %v, want %s", name, got, err, test.want)
		}
	}

	theirs := &Client{Typed: fake.NewClientset(class("local", "true"))}
	if got, err := theirs.withDefaultClass(t.Context(), object("StorageClass", "", "local")); got != nil || err != nil {
		t.Errorf("the class of another provisioner becomes %v, %v", got, err)
	}
}

// TestFormerDirectories: the helper pod may mount a directory that the file does not name only for an existing local volume.
func TestFormerDirectories(t *testing.T) {
	volume := func(folder, provisioner string) *corev1.PersistentVolume {
		v := &corev1.PersistentVolume{ObjectMeta: metav1.ObjectMeta{
			Name: path.Base(folder), Annotations: map[string]string{"pv.kubernetes.io/provisioned-by": provisioner},
		}}
		v.Spec.Local = &corev1.LocalVolumeSource{Path: folder}
		return v
	}
	c := &Client{Typed: fake.NewClientset(volume("/new/volumes/a", layout.LocalProvisioner), volume("/volumes/b", layout.LocalProvisioner),
		volume("/volumes/c", layout.LocalProvisioner), volume("/etc/d", "another"))}
	policy := object("ValidatingAdmissionPolicy", "", layout.VolumeHelperPolicy)
	policy.Object["spec"] = map[string]any{"variables": []any{
		map[string]any{"name": "directories", "expression": `["/new/volumes"]`},
		map[string]any{"name": "formerDirectories", "expression": "[]"},
	}}
	got, err := c.complete(t.Context(), policy)
	if want := `expression:["/volumes"] name:formerDirectories`; err != nil || !strings.Contains(fmt.Sprint(got), want) {
		t.Errorf("%v, %v, want %s", got, err, want)
	}
}
