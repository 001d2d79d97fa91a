package status

import (
	"slices"
	"strings"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/internal/check"
	"github.com/slipway/slipway/internal/check/status"
	"github.com/slipway/slipway/internal/client/kube"
	"github.com/slipway/slipway/internal/config"
)

// byApply names the command that repairs a machine, and what it does. In a cluster without a file that is join or init, run again on the
// machine.
func byApply(f *fleet.Fleet, does string) string {
	if f.Here != "" {
		return "slipway join on the machine, as it was made (init, while it is the only control plane), " + does
	}
	return "slipway apply " + does
}

// joining names the command that makes a machine join.
func joining(f *fleet.Fleet) string {
	if f.Here != "" {
		return "slipway join on it; slipway join-command prints the rest"
	}
	return "slipway apply -f " + f.Cluster.File
}

// quorumLostHere returns a problem if this machine's etcd runs but has no quorum, with the members that it cannot see.
func quorumLostHere(f *fleet.Fleet, members []status.Member) []check.Problem {
	own := slices.ContainsFunc(members, func(m status.Member) bool { return m.Node == f.Here && m.ID != "" && !m.Healthy })
	var away []string
	for _, m := range members {
		if m.Node != f.Here && !m.Healthy {
			away = append(away, m.Node)
		}
	}
	if !own || 2*len(away) < len(members) {
		return nil
	}
	return []check.Problem{{
		Topic: check.TopicQuorum, What: "etcd has no quorum, as far as this machine sees",
		Evidence: []string{fleet.List(away) + " do not vote"},
		Remedy: "bring them back, or this machine to them: nothing else is needed. If they are gone for good, " +
			"slipway etcd recover --gone " + strings.Join(away, ",") + " makes a cluster of what this machine has",
	}}
}

// undeclared returns a node that is in the API and not in the file. On a machine of a cluster without a file, that is a worker.
func undeclared(f *fleet.Fleet, n kube.NodeInfo) status.Node {
	out := status.Node{Name: n.Name, Address: n.Address, Undeclared: f.Here == ""}
	if f.Here != "" {
		out.Role, out.Reachable = string(config.Worker), true
	}
	return out
}
