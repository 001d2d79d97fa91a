package clustertest

import (
	"strings"
	"testing"

	"github.com/slipway/slipway/distro/kube/subnetlease"
)

// A node whose lease the others ignore is cut off from their pods, though it is Ready.
func TestIgnoredLeaseFailsTheApply(t *testing.T) {
	t.Parallel()
	own := declare("cp-1 w-1")
	Test(t, func(t *testing.T, w *World) {
		own.create(t, w)
		w.edit("w-1", func(m *machine) {
			c := w.live()
			c.put(nodeKey(m), merge(c.store.objects[nodeKey(m)], object{
				"spec": object{"podCIDR": "10.244.1.0/24"},
				"metadata": object{"annotations": object{
					subnetlease.ManagedAnnotation: "true",
					subnetlease.BackendAnnotation: subnetlease.HostGW,
					subnetlease.AddressAnnotation: "192.0.2.99",
				}},
			}))
		})
		const want = "ignores the lease of node w-1: its address 192.0.2.99"
		if p := w.Run(own.apply(t, w), Fault{}); p.Err == nil || !strings.Contains(p.Err.Error(), want) {
			t.Errorf("the apply ends with %v, want %q", p.Err, want)
		}
	})
}
