// Package podnetwork changes the settings of kube-proxy and of the pod network in a serving cluster. It changes
// one node at a time, and stops at a node that fails its checks.
package podnetwork

import (
	"fmt"

	"github.com/slipway/slipway/internal/base/sanitize"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/plan"
)

// Names of the DaemonSets, and of their ConfigMaps.
const (
	flannel   = "flannel"
	kubeProxy = "kube-proxy"
)

// Change is a change of kube-proxy's settings, or of the pod network's backend, MTU or enforcement of NetworkPolicies.
type Change struct {
	from, to   settings
	unfinished bool     // an earlier run has begun one
	excused    []string // checks that failed before that run changed anything
}

// Find returns the change of the network that the objects in p make, or nil if there is none. It refuses a direct
// change between kube-proxy's modes iptables and ipvs.
func Find(c *config.Cluster, p *plan.Plan) (*Change, error) {
	var change Change
	for _, o := range p.Objects {
		if err := change.read(o); err != nil {
			return nil, fmt.Errorf("%s: %w", o.ID, err)
		}
	}
	if change.from == change.to && !change.unfinished {
		return nil, nil
	}
	// kube-proxy removes the other mode's rules only when it changes to or from nftables.
	if from, to := change.from.proxy, change.to.proxy; from == "ipvs" && to == "iptables" ||
		from == "iptables" && to == "ipvs" {
		return nil, c.Refuse(config.Objection{At: c.Places.Proxy, Summary: "Changed mode of kube-proxy",
			Detail: fmt.Sprintf(`From %s to %s, kube-proxy would leave its old rules behind. `+
				`Apply proxy = "nftables" first, and then proxy = %q.`, from, to, to)})
	}
	return &change, nil
}

// Risks returns the sentences that the operator must agree to, apart from those about NetworkPolicies. A nil Change has
// none.
func (c *Change) Risks() (risks []string) {
	if c == nil {
		return nil
	}
	add := func(what, from, to, risk string) {
		if from != to {
			risks = append(risks, fmt.Sprintf("%s changes from %s to %s, one node at a time. %s", what,
				sanitize.Line(from), to, risk))
		}
	}
	add("The mode of kube-proxy", c.from.proxy, c.to.proxy,
		"On each node, new connections to Services wait or fail until the new rules are written")
	add("The backend of the pod network", c.from.backend, c.to.backend, map[string]string{
		"vxlan": "UDP port 8472 must be open between the nodes",
		"host-gw": "The link must carry packets with the addresses of pods. " +
			"Open connections from a node to pods of other nodes break, also those through a node port",
	}[c.to.backend])
	add("The MTU of pods", c.from.mtu, c.to.mtu,
		"Running pods get it, too. If it is too large for the network, large packets are lost")
	if len(risks) == 0 && c.unfinished {
		risks = append(risks, "An unfinished change of the network goes on, one node at a time")
	}
	return risks
}
