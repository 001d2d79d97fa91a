package journal

import (
	"cmp"
	"fmt"

	"github.com/slipway/slipway/internal/config"
)

// UnknownPlugin is the value of [Applied.Plugin] for a kubeadm cluster until it is taken over. Only its API knows its
// pod network.
const UnknownPlugin = "unknown"

// guardPlugin refuses to change the pod network, and to add or remove kube-proxy.
func guardPlugin(c *config.Cluster, was Applied) (out []config.Objection) {
	if was.Services == "" || was.Plugin == UnknownPlugin { // nothing was applied yet
		return nil
	}
	const anew = "or make a new cluster and move the workloads."
	if before, now := cmp.Or(was.Plugin, config.Flannel), cmp.Or(c.Network.Plugin, config.Flannel); before != now {
		out = append(out, config.Objection{At: c.Places.Plugin, Summary: "Changed pod network", Detail: fmt.Sprintf(
			"network.plugin cannot be changed in a running cluster: it is %q, and the file says %q. Running pods "+
				"would keep the addresses and routes of the old network, and lose the pods of the new one. Write "+
				"plugin = %q, %s",
			before, now, before, anew)})
	}
	switch {
	case was.NoProxy && c.Network.HasProxy():
		out = append(out, config.Objection{At: c.Places.Proxy, Summary: "Changed proxy",
			Detail: `kube-proxy cannot be added to a running cluster: its rules would compete ` +
				`with those of your pod network. Write proxy = "none", ` + anew})
	case !was.NoProxy && !c.Network.HasProxy():
		out = append(out, config.Objection{At: c.Places.Proxy, Summary: "Changed proxy",
			Detail: "kube-proxy cannot be removed from a running cluster: its rules would stay on the nodes, and " +
				"lead to pods that are gone. Write the mode that it has, " + anew})
	}
	return out
}
