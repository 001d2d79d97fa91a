package status

import (
	"fmt"
	"slices"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/internal/base/sanitize"
	"github.com/slipway/slipway/internal/check"
	"github.com/slipway/slipway/internal/config"
)

// maxDriftLines is how many changes of one machine are named.
const maxDriftLines = 3

// driftProblems warns of the machines that have changed since the last apply. Such a change may break only new pods,
// which the functional tests do not start.
func driftProblems(machines []*fleet.Machine) (problems []check.Problem) {
	for _, m := range machines {
		if len(m.Facts.Drift) > 0 {
			problems = append(problems, check.Problem{
				Topic: check.TopicDrift, Node: m.Node.Name, What: "differs from what Slipway has applied", Warning: true,
				Evidence: sanitize.Lines(m.Facts.Drift, maxDriftLines), Remedy: "slipway doctor shows each change with its remedy",
			})
		}
		if m.Facts.DriftError != "" {
			problems = append(problems, check.Problem{
				Topic: check.TopicDrift, Node: m.Node.Name, What: "could not be compared with what Slipway has applied", Warning: true,
				Evidence: []string{sanitize.Line(m.Facts.DriftError)}, Remedy: "if that lasts, slipway plan says more",
			})
		}
	}
	return problems
}

// strayEndpoints reports the machines that have the virtual IP address, but are not load balancers. They take some
// of the API's traffic. A machine with keepalived counts as a load balancer, because the cluster file may be out of date.
func strayEndpoints(c *config.Cluster, machines []*fleet.Machine) (problems []check.Problem) {
	if c.LoadBalancer.Kind != config.VIP {
		return nil
	}
	for _, m := range machines {
		link := m.Facts.Addresses[c.Endpoint.Addr().String()]
		if link == "" || link == "kube-ipvs0" || // kube-proxy puts the externalIPs of Services there
			slices.Contains(m.Facts.Running, keepalived) ||
			slices.ContainsFunc(c.LoadBalancers(), func(n config.Node) bool { return n.Name == m.Node.Name }) {
			continue
		}
		problems = append(problems, check.Problem{
			Topic: check.TopicEndpoint, Node: m.Node.Name,
			What:   fmt.Sprintf("has the endpoint's address %s, but is not a load balancer", c.Endpoint.Addr()),
			Remedy: fmt.Sprintf("on the machine: ip address flush to %s", c.Endpoint.Addr()),
		})
	}
	return problems
}
