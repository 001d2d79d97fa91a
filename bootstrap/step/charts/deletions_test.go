package charts

import (
	"fmt"
	"testing"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/slipway/slipway/internal/client/helm"
	"github.com/slipway/slipway/internal/config/usermanifest"
)

func parseObjects(t *testing.T, text string) []*unstructured.Unstructured {
	t.Helper()
	r, err := helm.ParseRendering(text)
	if err != nil {
		t.Fatal(err)
	}
	return r.Objects
}

func TestScaleDownIsALoss(t *testing.T) {
	const set = "{apiVersion: apps/v1, kind: StatefulSet, metadata: {name: db}, " +
		"spec: {replicas: %s, persistentVolumeClaimRetentionPolicy: {whenScaled: %s}}}"
	before := parseObjects(t, fmt.Sprintf(set, "3", "Retain"))
	for _, c := range []struct {
		replicas, policy string
		losses           int
	}{{"2", "Delete", 1}, {"null", "Delete", 1}, {"3", "Delete", 0}, {"0", "Retain", 0}} {
		if got := describeScaleDowns(before, parseObjects(t, fmt.Sprintf(set, c.replicas, c.policy))); len(got) != c.losses {
			t.Errorf("%+v: got %v", c, got)
		}
	}
}

// HoldsData depends on client-go's global scheme, to which any imported package could add groups.
func TestHoldsData(t *testing.T) {
	for text, want := range map[string]bool{
		"{apiVersion: apiextensions.k8s.io/v1, kind: CustomResourceDefinition}": true,
		"{apiVersion: snapshot.storage.k8s.io/v1, kind: VolumeSnapshot}":        true,
		"{apiVersion: v1, kind: PersistentVolumeClaim}":                         true,
		"{apiVersion: apps/v1, kind: StatefulSet}":                              false,
	} {
		if usermanifest.HoldsData(parseObjects(t, text)[0]) != want {
			t.Errorf("%s: want %t", text, want)
		}
	}
}

func TestLosesData(t *testing.T) {
	claim := []loss{{key: "PersistentVolumeClaim data"}}
	for name, c := range map[string]struct {
		charts *Charts
		want   bool
	}{
		"no charts":          {nil, false},
		"not compared":       {&Charts{declared: []*release{{}}}, false},
		"a harmless upgrade": {&Charts{declared: []*release{{change: &change{action: upgrade}}}}, false},
		"an upgrade":         {&Charts{declared: []*release{{change: &change{action: upgrade, losses: claim}}}}, true},
		"an uninstall":       {&Charts{leaving: []*release{{change: &change{action: uninstall, losses: claim}}}}, true},
	} {
		if got := c.charts.LosesData(); got != c.want {
			t.Errorf("%s: got %t, want %t", name, got, c.want)
		}
	}
}
