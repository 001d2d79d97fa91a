package power

import (
	"context"
	"fmt"
	"slices"

	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/internal/config"
)

// LostNode is the result of [DeclareLost]: the node and the pods that were deleted from it.
type LostNode struct {
	Node    string   `json:"node"`
	Deleted []string `json:"deleted"` // pods, as "namespace/name"
}

// DeclareLost marks a dead node as out of service and deletes its pods, so that they start elsewhere. It refuses if the node
// shows any sign of life. Otherwise it first calls agree, which asks the operator to confirm. It is idempotent.
func DeclareLost(ctx context.Context, f *fleet.Fleet, name string, agree func() error) (*LostNode, error) {
	client, err := fleet.ReachAPI(ctx, f)
	if err != nil {
		return nil, err
	}
	n := config.Node{Name: name}
	if i := slices.IndexFunc(f.Cluster.Nodes, func(n config.Node) bool { return n.Name == name }); i >= 0 {
		n = f.Cluster.Nodes[i]
	}
	m := f.NewMachine(n)
	if err := fleet.ProveDead(ctx, client, m); apierrors.IsNotFound(err) {
		return nil, fmt.Errorf("%w; slipway status lists the nodes", err)
	} else if err != nil {
		return nil, fleet.NodeError(name, err)
	}
	if err := agree(); err != nil {
		return nil, err
	}
	loss := &LostNode{Node: name}
	if loss.Deleted, err = fleet.DeclareDead(ctx, client, m); err != nil {
		return loss, fleet.NodeError(name, err)
	}
	return loss, nil
}
