package status

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/slipway/slipway/bootstrap/etcd/quorum"
	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/state/record"
	"github.com/slipway/slipway/internal/check"
	"github.com/slipway/slipway/internal/check/status"
	"github.com/slipway/slipway/internal/client/kube"
	"github.com/slipway/slipway/internal/config"
)

// overSSH is the [mode] of a cluster that has a cluster file. The command can connect to every machine.
type overSSH struct{ fleet *fleet.Fleet }

func (overSSH) repairRemedy(does string) string { return "slipway apply " + does }

func (o overSSH) joinRemedy() string { return o.fleet.CommandLine("apply") }

func (overSSH) mtuRemedy(mtu int) string {
	return fmt.Sprintf("write mtu = %d in the network block and apply", mtu)
}

func (overSSH) undeclaredNode(n kube.NodeInfo) status.Node {
	return status.Node{Name: n.Name, Address: n.Address, Undeclared: true}
}

func (o overSSH) quorumProblems(ctx context.Context, _ []status.Member) []check.Problem {
	if lost := new(quorum.LostError); errors.As(quorum.Check(ctx, o.fleet, quorum.ExplainMissingData), &lost) {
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

func (o overSSH) upgradeProblems(ctx context.Context) ([]check.Problem, error) {
	log, err := record.Read(ctx, o.fleet)
	if err != nil {
		return nil, err
	}
	j := log.Upgrade()
	if !j.Unfinished() {
		return nil, nil
	}
	p := check.Problem{
		Topic: check.TopicOperation,
		What: fmt.Sprintf("a change from Kubernetes %s to %s, begun %s, is unfinished",
			j.From, j.To, j.Begun.Format(time.DateTime)),
		Remedy: fmt.Sprintf("slipway apply with kubernetes = %q finishes it, slipway rollback takes it back", j.To),
	}
	if j.Back {
		p.What = fmt.Sprintf("a change from Kubernetes %s to %s is being taken back, and that is unfinished",
			j.From, j.To)
		p.Remedy = "slipway rollback finishes that"
	}
	return []check.Problem{p}, nil
}
