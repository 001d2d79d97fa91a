package journal

import (
	"fmt"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/internal/config"
)

// GuardIPFamily returns an objection if the cluster's pod range is IPv6, which is not supported. Without a pod range it
// checks the service range.
func GuardIPFamily(f *fleet.Fleet) []config.Objection {
	first := f.Cluster.Network.Ranges()[0] // that of services, if pods have none
	if !first.Addr().Is6() {
		return nil
	}
	return []config.Objection{{At: f.Cluster.Places.Pods, Summary: "IPv6 range of pods",
		Detail: fmt.Sprintf("The pod network is IPv4 only so far, and a cluster is of one family: %s is an IPv6 "+
			"range. Give nodes, endpoint and ranges IPv4 addresses.", first)}}
}
