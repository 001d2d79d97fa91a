package apply

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/operation"
	"github.com/slipway/slipway/bootstrap/step"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/base/sanitize"
	"github.com/slipway/slipway/internal/plan"
	"github.com/slipway/slipway/internal/statedir"
)

// DestroyOptions holds the options of [Destroy].
type DestroyOptions struct {
	Purge           bool // delete etcd's data on the machines, which is otherwise moved aside there
	SkipUnreachable bool // skip machines that do not answer, and clean the others
	// Owner is the ID or the name of another cluster whose machines are cleaned, too; "" for none.
	Owner string
}

// skippedError returns the error about the machines that [Destroy] left as they are.
func skippedError(names []string) error {
	return exit.New(exit.Machine, "left as they are, since they do not answer: "+strings.Join(names, ", "),
		"they still have their certificates, and what ran there starts again with them: "+
			"destroy again when they answer, or keep them off the network and install them anew")
}

// withSkipRemedy adds --skip-unreachable as the remedy of err, which is about a machine that does not answer.
func withSkipRemedy(err error) error {
	return exit.Wrap(err).WithRemedy("nothing was changed anywhere; bring the machine back, " +
		"or add --skip-unreachable to leave it as it is and take the cluster off the others")
}

// Destroy returns the operation that removes the cluster from every machine, also from those that are no longer declared.
// It then moves the state directory aside, and its value is the new path. If it has skipped machines, it ends with an
// error that names them, and saves them in a new state directory for the next Destroy.
func Destroy(how DestroyOptions) operation.Operation[*operation.Result[string]] {
	return operation.Returning(operation.Destroy, func(ctx context.Context, f *fleet.Fleet, p *operation.Result[string]) error {
		reached, skipped, err := findTargets(ctx, f, how)
		if err != nil {
			return err
		}
		names := fleet.Names(reached)
		p.Risks = plan.DestroyCluster.Says(fmt.Sprintf("The cluster %q is destroyed on %s", f.Cluster.Name,
			strings.Join(sanitize.Lines(names, 20), ", ")), names...)
		p.Begin = func(context.Context) error {
			if f.Certs == nil {
				return nil
			}
			return f.Dir.Save(f.Certs) // keys that came from the machines would be lost with them
		}
		p.Steps = step.StoppingAPI(step.OnMachines(f, "destroy", "the cluster is taken off the machines", reached,
			func(ctx context.Context, m *fleet.Machine, sink event.Sink) error {
				return m.Clean(ctx, how.Purge, sink)
			}))
		p.Close = operation.OnSuccess(func(context.Context) (err error) {
			if !f.Cluster.Network.HasFlannel() {
				fleet.Warn(f.Sink, "interfaces, routes and rules of your own pod network may be left: "+
					"reboot the machines before you use them again")
			}
			if p.Value, err = moveStateDirAside(f, time.Now()); err != nil || len(skipped) == 0 {
				return err
			}
			return saveSkipped(f, skipped)
		})
		return nil
	})
}

// moveStateDirAside renames the state directory, with the time as a suffix. It is kept because it has the backups'
// keys.
func moveStateDirAside(f *fleet.Fleet, now time.Time) (string, error) {
	aside := f.Dir.Path() + ".destroyed-" + now.UTC().Format("20060102T150405Z")
	return aside, f.Dir.MoveAside(aside)
}

// saveSkipped saves the skipped machines in a new state directory, and returns the error about them.
func saveSkipped(f *fleet.Fleet, skipped []*fleet.Machine) error {
	var names []string
	var left []statedir.RemovedNode
	for _, m := range skipped {
		names = append(names, fmt.Sprintf("%s (%s)", m.Node.Name, m.Node.Address))
		if id := cmp.Or(m.FormerClusterID, f.Certs.ClusterID()); id != "" { // what was never applied need not be cleaned
			left = append(left, statedir.RemovedNode{Node: m.Node, Cluster: id})
		}
	}
	dir, err := statedir.Open(f.Cluster.StateDir)
	if err != nil {
		return err
	}
	f.OnClose(dir.Close)
	err = dir.PutNodes(nil, left...)
	return errors.Join(err, skippedError(names))
}
