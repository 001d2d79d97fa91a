package components

import (
	"strings"

	"github.com/slipway/slipway/internal/config/flagfile"
)

// leaseFlags returns the timing of the leader election for the controller manager or the scheduler.
//
// A leader exits if it cannot renew its Lease before the deadline, by default 10 seconds. Its successor then reads all
// objects, which slows a busy API server until the successor misses the deadline, too. A longer deadline makes that
// cycle less likely. See docs/decisions/0090-the-control-plane-comes-first.md.
//
// The result is empty if the cluster file sets any part of the timing, because the values depend on each other.
func (in *Input) leaseFlags(program string) []string {
	for flag := range in.Cluster.Flags[program] {
		if strings.HasPrefix(flag, "leader-elect-") {
			return nil
		}
	}
	if _, set := in.Cluster.Files[program][flagfile.Scheduler]; set {
		doc, _ := flagfile.Parse(in.FlagFiles.Files[program][flagfile.Scheduler].Content) // addFlagFiles reports errors
		election, _ := doc["leaderElection"].(map[string]any)
		if election["leaseDuration"] != nil || election["renewDeadline"] != nil || election["retryPeriod"] != nil {
			return nil
		}
	}
	return []string{"--leader-elect-lease-duration=30s", "--leader-elect-renew-deadline=25s"}
}
