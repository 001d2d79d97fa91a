package status

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/slipway/slipway/bootstrap/etcd/quorum"
	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/state/declaration"
	"github.com/slipway/slipway/bootstrap/state/record"
	"github.com/slipway/slipway/internal/base/remedy"
	"github.com/slipway/slipway/internal/check"
	"github.com/slipway/slipway/internal/check/status"
	"github.com/slipway/slipway/internal/client/kube"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/statedir"
)

// mode is what differs between a cluster that is managed from a file ([overSSH]) and one that was made by hand and is
// checked from one of its machines ([byHand]). [Begin] chooses it.
type mode interface {
	// repairRemedy names the command that repairs a machine, followed by what that command does.
	repairRemedy(does string) string
	// joinRemedy names the command that makes a machine join.
	joinRemedy() string
	// mtuRemedy says how to lower the MTU of pods to mtu.
	mtuRemedy(mtu int) string
	// undeclaredNode describes a node that is in the API and is not one of the fleet's machines.
	undeclaredNode(n kube.NodeInfo) status.Node
	// quorumProblems returns a problem if etcd has lost its quorum.
	quorumProblems(ctx context.Context, members []status.EtcdMember) []check.Problem
	// endpointProblems returns a problem unless exactly one machine has the shared address.
	endpointProblems(machines []status.ControlPlane) []check.Problem
	// unfinished returns the cluster's state, also together with an error, and a problem if a change of version is
	// unfinished. nodes are those of the report.
	unfinished(ctx context.Context, nodes []status.Node) (*statedir.State, []check.Problem, error)
}

// overSSH is the [mode] of a cluster that has a cluster file. The command can connect to every machine.
type overSSH struct{ fleet *fleet.Fleet }

func (overSSH) repairRemedy(does string) string { return "`slipway apply` " + does }

func (o overSSH) joinRemedy() string { return "`slipway apply`" }

func (overSSH) mtuRemedy(mtu int) string {
	return fmt.Sprintf("write mtu = %d in the network block and apply", mtu)
}

func (overSSH) undeclaredNode(n kube.NodeInfo) status.Node {
	return status.Node{Name: n.Name, Address: n.Address, Undeclared: true}
}

func (o overSSH) quorumProblems(ctx context.Context, _ []status.EtcdMember) []check.Problem {
	if lost := new(quorum.LostError); errors.As(quorum.Check(ctx, o.fleet), &lost) {
		return []check.Problem{fromMessage(check.TopicQuorum, lost.Error(), lost.Remedy())}
	}
	return nil
}

func (o overSSH) endpointProblems(machines []status.ControlPlane) []check.Problem {
	if o.fleet.Cluster.LoadBalancer.Kind != config.VIP {
		return nil
	}
	var holders []string
	for _, c := range machines {
		if c.Keepalived != nil && c.Keepalived.Leader {
			holders = append(holders, c.Node)
		}
	}
	if len(holders) == 1 {
		return nil
	}
	return []check.Problem{{
		Topic: check.TopicEndpoint,
		What: strings.TrimSpace(fmt.Sprintf("%d machines hold the endpoint's address %s %s",
			len(holders), o.fleet.Cluster.Endpoint.Addr(), strings.Join(holders, ", "))),
		Remedy: "logs of the keepalived pods; VRRP (IP protocol 112) must pass between the balancers",
	}}
}

func (o overSSH) unfinished(ctx context.Context, _ []status.Node) (*statedir.State, []check.Problem, error) {
	log, err := record.Read(ctx, o.fleet)
	if err != nil {
		return o.fleet.Dir.State(), nil, err
	}
	j := log.State().VersionChange()
	if !j.Unfinished() {
		return log.State(), nil, nil
	}
	p := check.Problem{
		Topic: check.TopicOperation,
		What: fmt.Sprintf("a change from Kubernetes %s to %s, begun %s, is unfinished",
			j.From, j.To, j.Begun.Format(time.DateTime)),
		Remedy: fmt.Sprintf("`slipway apply` with `kubernetes = %q` finishes it, `slipway rollback` takes it back", j.To),
	}
	if j.Back {
		p.What = fmt.Sprintf("a change from Kubernetes %s to %s is being taken back, and that is unfinished",
			j.From, j.To)
		p.Remedy = "`slipway rollback` finishes that"
	}
	return log.State(), []check.Problem{p}, nil
}

// byHand is the [mode] of a cluster without a cluster file. The command runs on one machine, and sees only the API
// servers and etcd members of the others.
type byHand struct {
	fleet   *fleet.Fleet
	node    string               // the node that the command runs on
	upgrade *declaration.Upgrade // the unfinished upgrade; nil if there is none
}

func (byHand) repairRemedy(does string) string {
	return "`slipway join` on the machine, as it was made (init, while it is the only control plane), " + does
}

func (byHand) joinRemedy() string {
	return "`slipway join` on it; `slipway token create --print-join-command` prints the rest"
}

func (h byHand) mtuRemedy(mtu int) string {
	return fmt.Sprintf("set MTU %d on this machine's interface: pods follow by themselves",
		mtu+h.fleet.Cluster.Network.Overhead())
}

// undeclaredNode returns a worker, because the stored declaration does not list workers.
func (byHand) undeclaredNode(n kube.NodeInfo) status.Node {
	return status.Node{Name: n.Name, Address: n.Address, Role: string(config.Worker), Reachable: true}
}

// quorumProblems returns a problem if this machine's etcd runs but has no quorum, with the members that it cannot see.
func (h byHand) quorumProblems(_ context.Context, members []status.EtcdMember) []check.Problem {
	own := slices.ContainsFunc(members, func(m status.EtcdMember) bool { return m.Node == h.node && m.Answers && !m.Healthy })
	if slices.ContainsFunc(members, func(m status.EtcdMember) bool { return m.Node == h.node && m.ID != "" }) {
		// Its member has listed the others. This machine's declaration may be older.
		members = slices.DeleteFunc(slices.Clone(members), func(m status.EtcdMember) bool { return m.ID == "" || m.Learner })
	}
	var away, silent []string
	for _, m := range members {
		if m.Node != h.node && !m.Healthy {
			away = append(away, m.Name)
		}
		if m.Node != h.node && !m.Answers {
			silent = append(silent, m.Name)
		}
	}
	if !own || 2*len(away) < len(members) {
		return nil
	}
	named := away
	if 2*len(silent) >= len(members) { // those that answer suffer from the same loss
		named = silent
	}
	return []check.Problem{{
		Topic: check.TopicQuorum, What: "etcd has no quorum, as seen from this machine",
		Evidence: []string{"there is no vote from " + fleet.JoinWithAnd(away)},
		Remedy: "bring them back, or this machine to them at port 2380: nothing else is needed. If they run, `slipway doctor` on " +
			fleet.JoinWithAnd(named) + " says what is wrong. If they are gone for good, " +
			"`slipway etcd recover --gone " + strings.Join(named, ",") + "` makes a cluster of what this machine has",
	}}
}

// endpointProblems returns nil, because one machine cannot see the addresses of the others.
func (byHand) endpointProblems([]status.ControlPlane) []check.Problem { return nil }

func (h byHand) unfinished(_ context.Context, nodes []status.Node) (*statedir.State, []check.Problem, error) {
	if h.upgrade == nil {
		return h.fleet.Dir.State(), nil, nil
	}
	next := nextUpgrade(nodes, h.upgrade.To)
	return h.fleet.Dir.State(), []check.Problem{fromMessage(check.TopicOperation, h.upgrade.String(), next)}, nil
}

// nextUpgrade returns the remedy that names the next command of an upgrade by hand to that version.
func nextUpgrade(nodes []status.Node, version string) string {
	for _, role := range []config.Role{config.ControlPlane, config.Worker} {
		for _, n := range nodes {
			if n.Role == string(role) && n.Joined && n.Version != version {
				return "go on with `slipway upgrade node` on " + n.Name + ". " + remedy.GiveUpByHand(n.Name, role == config.ControlPlane)
			}
		}
	}
	return "`slipway upgrade finish` ends it"
}
