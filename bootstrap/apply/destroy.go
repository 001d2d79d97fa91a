package apply

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/state/lock"
	"github.com/slipway/slipway/bootstrap/step"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/exit"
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

// Destroy removes the cluster from every machine, also from those that are no longer declared. It then moves the state
// directory aside, and returns the new path. If it has skipped machines, it also returns an error that names them, and
// saves them in a new state directory for the next Destroy.
func Destroy(ctx context.Context, f *fleet.Fleet, how DestroyOptions) (moved string, err error) {
	reached, skipped, err := FindTargets(ctx, f, how)
	if err != nil {
		return "", err
	}
	if f.Certs != nil { // keys that came from the machines would be lost with them
		if err := f.Dir.Save(f.Certs); err != nil {
			return "", err
		}
	}
	err = lock.WithCluster(ctx, f, "destroy", func(ctx context.Context) error {
		if err := lock.LockMachines(ctx, f); err != nil {
			return err
		}
		return step.Run(ctx, f, step.OnMachines(f, "destroy", "the cluster is taken off the machines", reached,
			func(ctx context.Context, m *fleet.Machine, sink event.Sink) error {
				return m.Clean(ctx, how.Purge, sink)
			}))
	})
	if err != nil {
		return "", err
	}
	if !f.Cluster.Network.HasFlannel() {
		f.Sink.Emit(event.Event{Kind: event.Warning,
			Message: "interfaces, routes and rules of your own pod network may be left: " +
				"reboot the machines before you use them again"})
	}
	if moved, err = moveStateDirAside(f, time.Now()); err != nil || len(skipped) == 0 {
		return moved, err
	}
	return moved, saveSkipped(f, skipped)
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
