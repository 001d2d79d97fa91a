package restore

import (
	"testing"

	"github.com/slipway/slipway/bootstrap/fleet/fleettest"
	"github.com/slipway/slipway/internal/config"
)

// An upgrade by hand closes an old cluster. The snapshot from before it must stay the way back.
func TestClosingByAnUpgradeIsNoOtherSetting(t *testing.T) {
	closed := fleettest.New(t).Cluster
	closed.Firewall.Restrict = config.Restricted
	for restrict, want := range map[config.Restriction]bool{config.RestrictedLater: true, config.Unrestricted: false} {
		archived := *closed
		archived.Firewall.Restrict = restrict
		if got := sharedSettings(&archived) == sharedSettings(closed); got != want {
			t.Errorf("restriction %d counts as the same settings: got %t, want %t", restrict, got, want)
		}
	}
}
