package status

import (
	"context"

	"github.com/slipway/slipway/internal/check"
	"github.com/slipway/slipway/internal/check/status"
	"github.com/slipway/slipway/internal/client/kube"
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
	quorumProblems(ctx context.Context, members []status.Member) []check.Problem
	// endpointProblems returns a problem unless exactly one machine has the shared address.
	endpointProblems(machines []status.ControlPlane) []check.Problem
	// upgradeProblems returns a problem if a change of version is unfinished.
	upgradeProblems(ctx context.Context) ([]check.Problem, error)
}
