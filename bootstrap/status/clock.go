package status

import (
	"time"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/internal/check"
)

// clusterTime converts t from this computer's clock to the cluster's. The times in the cluster's objects follow that clock.
func clusterTime(f *fleet.Fleet, t time.Time) time.Time {
	var skews []time.Duration
	for _, m := range f.ControlPlanes() {
		if m.Facts.Hostname != "" {
			skews = append(skews, m.Skew)
		}
	}
	return t.Add(check.ClusterSkew(skews))
}
