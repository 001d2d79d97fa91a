package journal

import (
	"fmt"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/internal/config"
)

// GuardApplied returns an objection for each network setting that differs from was: the ranges, the DNS domain, the
// plugin, and whether kube-proxy runs. Existing objects and pods would not follow such a change.
func GuardApplied(f *fleet.Fleet, was Applied) (out []config.Objection) {
	now, at := AppliedFrom(f.Cluster), f.Cluster.Places
	for _, v := range []struct {
		what, was, now string
		place          config.Objection
	}{
		{"network.pods", was.Pods, now.Pods, config.Objection{At: at.Pods, Summary: "Changed range"}},
		{"network.services", was.Services, now.Services, config.Objection{At: at.Services, Summary: "Changed range"}},
		{"network.dns", was.DNS, now.DNS, config.Objection{At: at.DNS, Summary: "Changed domain"}},
	} {
		if v.was != "" && v.was != v.now {
			v.place.Detail = fmt.Sprintf("%s cannot be changed in a running cluster yet: it was applied as %q, "+
				"and the file says %q. Write what was applied; slipway destroy begins anew.", v.what, v.was, v.now)
			out = append(out, v.place)
		}
	}
	return append(out, guardPlugin(f.Cluster, was)...)
}
