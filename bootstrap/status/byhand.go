package status

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/state/declaration"
	"github.com/slipway/slipway/internal/check"
	"github.com/slipway/slipway/internal/check/status"
	"github.com/slipway/slipway/internal/client/kube"
	"github.com/slipway/slipway/internal/config"
)

// byHand is the [mode] of a cluster without a cluster file. The command runs on one machine, and sees only the API
// servers and etcd members of the others.
type byHand struct {
	fleet   *fleet.Fleet
	node    string               // the node that the command runs on
	upgrade *declaration.Upgrade // the unfinished upgrade; nil if there is none
}

func (byHand) repairRemedy(does string) string {
	return "slipway join on the machine, as it was made (init, while it is the only control plane), " + does
}

func (byHand) joinRemedy() string { return "slipway join on it; slipway join-command prints the rest" }

func (h byHand) mtuRemedy(mtu int) string {
	return fmt.Sprintf("set MTU %d on this machine's interface: pods follow by themselves",
		mtu+h.fleet.Cluster.Network.Overhead())
}

// undeclaredNode returns a worker, because the stored declaration does not list workers.
func (byHand) undeclaredNode(n kube.NodeInfo) status.Node {
	return status.Node{Name: n.Name, Address: n.Address, Role: string(config.Worker), Reachable: true}
}

// quorumProblems returns a problem if this machine's etcd runs but has no quorum, with the members that it cannot see.
func (h byHand) quorumProblems(_ context.Context, members []status.Member) []check.Problem {
	own := slices.ContainsFunc(members, func(m status.Member) bool { return m.Node == h.node && m.ID != "" && !m.Healthy })
	var away []string
	for _, m := range members {
		if m.Node != h.node && !m.Healthy {
			away = append(away, m.Node)
		}
	}
	if !own || 2*len(away) < len(members) {
		return nil
	}
	return []check.Problem{{
		Topic: check.TopicQuorum, What: "etcd has no quorum, as far as this machine sees",
		Evidence: []string{fleet.JoinWithAnd(away) + " do not vote"},
		Remedy: "bring them back, or this machine to them: nothing else is needed. If they are gone for good, " +
			"slipway etcd recover --gone " + strings.Join(away, ",") + " makes a cluster of what this machine has",
	}}
}

// endpointProblems returns nil, because one machine cannot see the addresses of the others.
func (byHand) endpointProblems([]status.ControlPlane) []check.Problem { return nil }

func (h byHand) upgradeProblems(context.Context) ([]check.Problem, error) {
	if h.upgrade == nil {
		return nil, nil
	}
	const remedy = "slipway upgrade plan shows what is left of it"
	return []check.Problem{fromMessage(check.TopicOperation, h.upgrade.String(), remedy)}, nil
}
