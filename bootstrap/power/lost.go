package power

import (
	"context"
	"fmt"
	"slices"

	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/operation"
	"github.com/slipway/slipway/bootstrap/step"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/plan"
)

// LostNode is the result of [DeclareLost]: the node and the pods that were deleted from it.
type LostNode struct {
	Node    string   `json:"node"`
	Deleted []string `json:"deleted"` // pods, as "namespace/name"
}

// DeclareLost returns the operation that marks a dead node as out of service and deletes its pods, so that they start
// elsewhere. It refuses if the node shows any sign of life.
func DeclareLost(name string) operation.Operation[*operation.Result[LostNode]] {
	return operation.Returning(operation.NodeLost, func(ctx context.Context, f *fleet.Fleet, p *operation.Result[LostNode]) error {
		client, err := fleet.ReachAPI(ctx, f)
		if err != nil {
			return err
		}
		n := config.Node{Name: name}
		if i := slices.IndexFunc(f.Cluster.Nodes, func(n config.Node) bool { return n.Name == name }); i >= 0 {
			n = f.Cluster.Nodes[i]
		}
		m := f.NewMachine(n)
		if err := fleet.ProveDead(ctx, client, m); apierrors.IsNotFound(err) {
			return fmt.Errorf("%w; slipway status lists the nodes", err)
		} else if err != nil {
			return fleet.NodeError(name, err)
		}
		p.Subject, p.Value.Node = name, name
		p.Risks = plan.PresumeDead.Says("The machine of "+name+" must be off. "+
			"If it still runs, its pods will run twice and may damage their data", name)
		p.Steps = step.New("lost", "it is out of service, and its pods are deleted", func(ctx context.Context) (err error) {
			if p.Value.Deleted, err = fleet.DeclareDead(ctx, client, m); err != nil {
				return fleet.NodeError(name, err)
			}
			return nil
		}, name)
		return nil
	})
}
