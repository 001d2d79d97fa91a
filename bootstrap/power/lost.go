package power

import (
	"context"
	"fmt"
	"slices"

	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/internal/config"
)

// Loss is what Lost has done.
type Loss struct {
	Node    string   `json:"node"`
	Deleted []string `json:"deleted"` // pods, as "namespace/name"
}

// Lost takes a node out of service on the operator's word, which agree asks for. It refuses at any sign of life. Idempotent.
func Lost(ctx context.Context, f *fleet.Fleet, name string, agree func() error) (*Loss, error) {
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
	loss := &Loss{Node: name}
	if loss.Deleted, err = fleet.DeclareDead(ctx, client, m); err != nil {
		return loss, fleet.NodeError(name, err)
	}
	return loss, nil
}
