package takeover

import (
	"fmt"
	"maps"
	"slices"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/internal/config"
)

// guardSettings refuses a cluster file that lacks settings of the running API servers, as slipway export writes them:
// users could be locked out, or rules could end, without any warning.
func guardSettings(f *fleet.Fleet, live *config.Cluster) (out []config.Objection) {
	at := f.Cluster.Places.Cluster
	if logins(f.Cluster) != logins(live) {
		out = append(out, config.Objection{At: at, Summary: "Changed login",
			Detail: "People log in to the cluster by a provider, " +
				"and would have other names and rights by this file, or none. " +
				"Write the oidc block as slipway export does, with the provider's authority if it has its own, " +
				"and change it when all is taken over."})
	}
	for _, program := range slices.Sorted(maps.Keys(live.Flags)) {
		set := live.Flags[program]
		for _, flag := range slices.Sorted(maps.Keys(set)) {
			if now, there := f.Cluster.Flags[program][flag]; !there || now != set[flag] {
				out = append(out, config.Objection{At: at, Summary: "Changed flag",
					Detail: fmt.Sprintf("%s of the cluster has --%s=%s, without which it would not be the same. "+
						"Write it into a component block, as slipway export does, "+
						"and change it when all is taken over.", program, flag, set[flag])})
			}
		}
	}
	return out
}

// logins is how users log in to c, for comparison. Of a provider's certificate authority only its presence counts: the
// running cluster tells only its path.
func logins(c *config.Cluster) string {
	providers := slices.Clone(c.OIDC)
	for i := range providers {
		providers[i].Name = "oidc"
		if providers[i].CA != "" {
			providers[i].CA = "FILE"
		}
	}
	return string(config.Write(&config.Cluster{OIDC: providers}))
}
