package kube

import (
	"fmt"
	"path"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes/fake"

	"github.com/slipway/slipway/internal/base/layout"
)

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
