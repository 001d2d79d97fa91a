package components

import (
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/slipway/slipway/internal/config"
)

// The kubelet drops its default thresholds if its file has any, unless the file tells it to merge them.
func TestEvictionHardKeepsTheOtherSignals(t *testing.T) {
	two := map[string]string{"memory.available": "200Mi", "nodefs.available": "0%"}
	for name, test := range map[string]struct {
		kubelet config.Kubelet
		want    any
	}{
		"nothing is set":      {config.Kubelet{}, nil},
		"two signals":         {config.Kubelet{EvictionHard: two}, true},
		"and an overlay":      {config.Kubelet{EvictionHard: two, Overlays: overlayOf(t, "{evictionHard: {pid.available: 5%}}")}, true},
		"the overlay says no": {config.Kubelet{EvictionHard: two, Overlays: overlayOf(t, "{mergeDefaultEvictionSettings: false}")}, false},
	} {
		in := load(t, "vip")
		in.Cluster.Kubelet = test.kubelet
		fields, err := in.KubeletConfig(in.Cluster.Workers()[0])
		if err != nil {
			t.Fatal(err)
		}
		if diff := cmp.Diff(test.want, fields["mergeDefaultEvictionSettings"]); diff != "" {
			t.Errorf("%s: mergeDefaultEvictionSettings (-want +got):\n%s", name, diff)
		}
	}
}
