package journal

import (
	"fmt"
	"strings"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/internal/config"
)

// GuardApplied returns an objection for each network setting that differs from was: the ranges, the DNS domain, the
// plugin, and whether kube-proxy runs. Existing objects and pods would not follow such a change.
func GuardApplied(f *fleet.Fleet, was Applied) (out []config.Objection) {
	now, at := AppliedFrom(f.Cluster), f.Cluster.Places
	if was.Services != "" && families(was.Services) != families(now.Services) {
		return []config.Objection{{At: at.Services, Summary: "Changed IP families", Detail: fmt.Sprintf(
			"The cluster was made with %s, and the file has %s. A Node's pod ranges and a Service's primary family cannot change. "+
				"Write the addresses and ranges that were applied, or make a new cluster and move the workloads there.",
			families(was.Services), families(now.Services))}}
	}
	for _, v := range []struct {
		what, was, now string
		place          config.Objection
	}{
		{"network.pods", was.Pods, now.Pods, config.Objection{At: at.Pods, Summary: "Changed range"}},
		{"network.services", was.Services, now.Services, config.Objection{At: at.Services, Summary: "Changed range"}},
		{"network.dns", was.DNS, now.DNS, config.Objection{At: at.DNS, Summary: "Changed domain"}},
	} {
		if v.was != "" && v.was != v.now {
			v.place.Detail = fmt.Sprintf("%s cannot be changed in a running cluster yet: it was applied as %s, "+
				"and the file says %s. Write what was applied; slipway destroy begins anew.", v.what, config.QuoteList(v.was), config.QuoteList(v.now))
			out = append(out, v.place)
		}
	}
	return append(out, guardPlugin(f.Cluster, was)...)
}

// families names the IP families of ranges, which commas separate: "IPv6 and IPv4".
func families(ranges string) string {
	var names []string
	for r := range strings.SplitSeq(ranges, ",") {
		name := "IPv4"
		if strings.Contains(r, ":") {
			name = "IPv6"
		}
		names = append(names, name)
	}
	return strings.Join(names, " and ")
}
