package install

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"k8s.io/client-go/rest"

	"github.com/slipway/slipway/bootstrap/fleet/fleettest"
	"github.com/slipway/slipway/bootstrap/state/desired"
	"github.com/slipway/slipway/internal/client/kube"
	"github.com/slipway/slipway/internal/config"
)

func TestRequireCRDsWithABundleThatHasNone(t *testing.T) {
	const tooOld, own = "slipway bundle build --kubernetes", `"labels": {"app.kubernetes.io/managed-by": "slipway"}`
	f := fleettest.New(t)
	if err := RequireCRDs(t.Context(), f, desired.Input(f, nil), nil); err != nil {
		t.Errorf("without a pool: %v", err)
	}
	f.Cluster.AddressPools = []config.AddressPool{{Name: "public"}}
	if err := RequireCRDs(t.Context(), f, desired.Input(f, nil), nil); err == nil || !strings.Contains(err.Error(), tooOld) {
		t.Errorf("a new cluster: %v", err)
	}
	for name, c := range map[string]struct {
		status         int
		metadata, want string
	}{
		"installed":     {http.StatusOK, own, ""},
		"missing":       {http.StatusNotFound, "", tooOld},
		"the user's":    {http.StatusOK, "", tooOld},
		"being deleted": {http.StatusOK, own + `, "deletionTimestamp": "2026-01-01T00:00:00Z"`, tooOld},
		"unreadable":    {http.StatusForbidden, "", "read CustomResourceDefinition"},
	} {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Content-Type", "application/json")
			w.WriteHeader(c.status)
			fmt.Fprintf(w, `{"apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition", "metadata": {%s}}`, c.metadata)
		}))
		t.Cleanup(server.Close)
		client, err := kube.ConnectWithConfig(&rest.Config{Host: server.URL})
		if err != nil {
			t.Fatal(err)
		}
		err = RequireCRDs(t.Context(), f, desired.Input(f, nil), client)
		if (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: got %v, want %q", name, err, c.want)
		}
	}
}
