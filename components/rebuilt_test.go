package components

import (
	"reflect"
	"testing"
)

// A bundle with a security fix has images of the same names. Every workload must still roll.
func TestRebuiltImagesRollEveryWorkload(t *testing.T) {
	in, _ := withPool(t, "vip")
	in.Cluster.Metrics = true
	templates := func() map[string]any {
		objects, err := in.Objects()
		if err != nil {
			t.Fatal(err)
		}
		found := map[string]any{}
		for _, o := range objects {
			if kind := o.GetKind(); kind == "DaemonSet" || kind == "Deployment" {
				found[o.GetName()] = o.Object["spec"]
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
