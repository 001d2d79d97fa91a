package components

import (
	"reflect"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
)

// A bundle with a security fix has images of the same names. Every workload must still roll.
func TestRebuiltImagesRollEveryWorkload(t *testing.T) {
	in, _ := withPool(t, "vip")
	in.Cluster.Metrics = true
	templates := func() map[string]corev1.PodTemplateSpec {
		objects, err := in.Objects()
		if err != nil {
			t.Fatal(err)
		}
		found := map[string]corev1.PodTemplateSpec{}
		for _, o := range objects {
			switch o := o.(type) {
			case *appsv1.DaemonSet:
				found[o.Name] = o.Spec.Template
			case *appsv1.Deployment:
				found[o.Name] = o.Spec.Template
			}
		}
		return found
	}
	before := templates()
	for name, image := range in.Payload.Images {
		image.Manifest.Digest += "0"
		in.Payload.Images[name] = image
	}
	for name, template := range templates() {
		if reflect.DeepEqual(template, before[name]) {
			t.Errorf("the pods of %s would keep their old image", name)
		}
	}
	if len(before) < 8 {
		t.Errorf("only %d workloads were compared", len(before))
	}
}
