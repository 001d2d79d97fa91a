package join

import (
	"fmt"
	"time"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/state/declaration"
	"github.com/slipway/slipway/internal/check/preflight"
)

// guardClock refuses a clock that differs from the cluster's by more than [preflight.MaxSkew], because certificates
// would seem invalid. A positive skew means that this machine is behind.
func guardClock(skew time.Duration) error {
	if skew.Abs() <= preflight.MaxSkew {
		return nil
	}
	name, err := declaration.HostName()
	if err != nil {
		return err
	}
	direction := "behind"
	if skew < 0 {
		direction = "ahead of"
	}
	return fleet.UnfitError(name, fmt.Sprintf("its clock is %s %s the cluster's: certificates would not be valid yet, or no longer", skew.Abs().Round(time.Second), direction),
		"set up time synchronisation (apt-get install chrony), here or on the control planes, and join again")
}
