package components

import (
	"slices"
	"testing"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/slipway/slipway/internal/config"
)

// The pod network of an earlier version comes back with its backup, and must go. A user's own flannel must stay.
func TestFormerPodNetworkIsRetired(t *testing.T) {
	retired := (&Input{Cluster: new(config.Cluster)}).RetiredObjects()
	i := slices.IndexFunc(retired, func(o *unstructured.Unstructured) bool {
		return o.GetKind() == "DaemonSet" && o.GetName() == "flannel"
	})
	if i < 0 {
		t.Fatalf("got %v, want the DaemonSet flannel among them", retired)
	}
	if got := retired[i].Object[onlyOwnField]; got != true {
		t.Errorf("%s: got %v, want true", onlyOwnField, got)
	}
}
