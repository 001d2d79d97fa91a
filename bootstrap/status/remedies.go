package status

import "github.com/slipway/slipway/bootstrap/fleet"

// byApply names the command that repairs a machine, and what it does. In a cluster without a file that is join or init, run again on the
// machine.
func byApply(f *fleet.Fleet, does string) string {
	if f.LocalNode != "" {
		return "slipway join on the machine, as it was made (init, while it is the only control plane), " + does
	}
	return "slipway apply " + does
}

// joining names the command that makes a machine join.
func joining(f *fleet.Fleet) string {
	if f.LocalNode != "" {
		return "slipway join on it; slipway join-command prints the rest"
	}
	return "slipway apply -f " + f.Cluster.File
}
