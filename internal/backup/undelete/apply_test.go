package undelete

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"k8s.io/client-go/rest"

	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/client/kube"
)

// TestReservation changes the volume between the plan and its first write.
func TestReservation(t *testing.T) {
	for name, c := range map[string]struct {
		annotations string
		takesClaim  bool
		wantHolder  string // "" for a volume that waits for the claim
		wantRefused int
	}{
		"the count has gone on":  {"slipway.dev/kept: later", true, "", 0},
		"it is marked meanwhile": {kept + ", slipway.dev/erase: now", true, "u", 2},
		"the claim is refused":   {kept, false, "u", 1},
	} {
		volume := set(t, localVolume("v", c.annotations)).all[0]
		api := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			w.Header().Set("Content-Type", "application/json")
			isVolume := strings.HasSuffix(r.URL.Path, "/persistentvolumes/v")
			var err error
			switch {
			case isVolume && r.Method == http.MethodPut:
				err = json.NewDecoder(r.Body).Decode(volume.Unstructured)
			case !isVolume && (r.Method != http.MethodPost || !c.takesClaim):
				w.WriteHeader(http.StatusForbidden)
				return
			}
			if err != nil || json.NewEncoder(w).Encode(volume.Unstructured) != nil {
				t.Errorf("%s: %s %s failed: %v", name, r.Method, r.URL, err)
			}
		}))
		t.Cleanup(api.Close)
		client, err := kube.ConnectWithConfig(&rest.Config{Host: api.URL})
		if err != nil {
			t.Fatal(err)
		}
		v := localVolume("v", kept)
		p, err := NewPlan(set(t, shop, shopClaim, v), set(t, shop, v), Selection{Namespace: "shop"}, Options{})
		if err != nil {
			t.Fatal(err)
		}
		if err := p.Apply(t.Context(), client, event.Discard); err != nil {
			t.Fatal(err)
		}
		refused := 0
		for _, r := range p.Steps() {
			if r.Refused != "" {
				refused++
			}
		}
		if got := holderUID(volume); got != c.wantHolder || refused != c.wantRefused {
			t.Errorf("%s: the volume is held by %q after %+v, want %q and %d refusals", name, got, p.Steps(), c.wantHolder, c.wantRefused)
		}
	}
}
