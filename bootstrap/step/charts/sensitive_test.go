package charts

import (
	"fmt"
	"strings"
	"testing"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/slipway/slipway/internal/client/helm"
)

// The redactor takes a short number for a port, and the keys of values for public.
func TestPlanHidesSensitiveNumbersAndKeys(t *testing.T) {
	r := &release{values: helm.Values{"pins": map[string]any{"ann": 4711.0}}}
	r.IsOpaque = true
	object := func(pin int64) []*unstructured.Unstructured {
		o := newNamespace("shop")
		o.Object["spec"] = map[string]any{"ann": pin}
		return []*unstructured.Unstructured{o}
	}
	ch := &change{action: upgrade, redactor: helm.NewRedactor(nil, r.values, nil)}
	ch.before.Objects, ch.after.Objects = object(4710), object(4711)
	described, err := ch.describe(r)
	if shown := fmt.Sprint(described); err != nil || len(described.Objects) != 1 || strings.Contains(shown, "471") || strings.Contains(shown, "ann") {
		t.Errorf("got %s, %v; want one object without its fields", shown, err)
	}
}

func TestNameRevealsSensitiveValue(t *testing.T) {
	archive, err := helm.ParseArchive(packChart(t, map[string]string{"templates/a.yaml": "name: {{ .Release.Name }}-admin"}))
	if err != nil {
		t.Fatal(err)
	}
	redactor := helm.NewRedactor(archive, nil, nil, "shop")
	for name, want := range map[string]bool{"shop-admin": false, "shop-hunter2": true} {
		if got := redactor.Reveals(name, []string{"admin", "shop", "Hunter2", "ho"}); got != want {
			t.Errorf("%s: got %t, want %t", name, got, want)
		}
	}
}
