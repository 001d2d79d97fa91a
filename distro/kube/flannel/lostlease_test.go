package flannel

import (
	"context"
	"encoding/json"
	"net/http"
	"net/netip"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/client-go/tools/cache"

	"github.com/slipway/slipway/distro/kube/subnetlease"
)

func TestALostLeaseIsNoticed(t *testing.T) {
	own, bare, moved, forged := nodeOf(honest(9)), nodeOf(honest(9)), nodeOf(honest(9)), nodeOf(withRandomMAC(honest(9)))
	delete(bare.Annotations, subnetlease.DataAnnotation)
	moved.Spec.PodCIDR = "10.244.10.0/24"
	for name, c := range map[string]struct {
		watched, live *corev1.Node
		want          leaseLoss
	}{
		"deleted":           {nil, nil, rangeLost},
		"registered again":  {nil, moved, rangeLost},
		"an annotation":     {bare, bare, annotationsLost},
		"the watch is late": {bare, own, ""},
		"another value":     {nil, forged, ""},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			asked := 0
			client := serveAPI(t, func(w http.ResponseWriter, r *http.Request) {
				if asked++; asked == 2 { // the first answer was no loss
					cancel()
				} else if c.live == nil {
					http.NotFound(w, r)
				} else if err := json.NewEncoder(w).Encode(c.live); err != nil {
					t.Error(err)
				}
			})
			nodes := &nodeWatch{store: cache.NewStore(cache.MetaNamespaceKeyFunc), leaseChanged: make(chan struct{}, 1)}
			notify(nodes.leaseChanged)
			if c.watched != nil {
				if err := nodes.store.Add(c.watched); err != nil {
					t.Fatal(err)
				}
			}
			lease, err := newOwnLease(client, testConfig(), own, netip.MustParseAddr(own.Status.Addresses[0].Address))
			if err != nil {
				t.Fatal(err)
			}
			if got := lease.awaitLoss(ctx, nodes); got != c.want {
				t.Errorf("got %q, want %q", got, c.want)
			}
		})
	}
}
