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

// Destruction says how Destroy goes about it.
type Destruction struct {
	Purge           bool // delete etcd's data on the machines, which is otherwise moved aside there
	SkipUnreachable bool // leave machines that do not answer as they are, and do the others
	// Owner is the ID or the name of another cluster whose machines are cleaned, too; "" for none.
	Owner string
}

// skippedError returns the error about the machines that [Destroy] left as they are.
func skippedError(names []string) error {
	return exit.New(exit.Machine, "left as they are, since they do not answer: "+strings.Join(names, ", "),
		"they still have their certificates, and what ran there starts again with them: "+
			"destroy again when they answer, or keep them off the network and install them anew")
}

// skippable adds --skip-unreachable as the remedy of err, which is about a machine that does not answer.
func skippable(err error) error {
	return exit.Wrap(err).WithRemedy("nothing was changed anywhere; bring the machine back, " +
		"or add --skip-unreachable to leave it as it is and take the cluster off the others")
}

// Destroy takes the cluster off every machine, also those no longer declared, leaving them as they were found. The
// state directory is moved aside at the end. Machines that were skipped are named in an error, beside moved, and
// are remembered in a new state directory, so that destroying again finds them.
func Destroy(ctx context.Context, f *fleet.Fleet, how Destruction) (moved string, err error) {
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
		if err := lock.KeepOnMachines(ctx, f); err != nil {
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
		f.Sink.Emit(event.Event{Kind: event.Warning, Message: "interfaces, routes and rules of your own pod network may be left: reboot the machines before you use them again"})
	}
	if moved, err = retire(f, time.Now()); err != nil || len(skipped) == 0 {
		return moved, err
	}
	return moved, leave(f, skipped)
}

// retire moves the state directory aside under a name that says when: it holds the keys to every backup.
func retire(f *fleet.Fleet, now time.Time) (string, error) {
	aside := f.Dir.Path() + ".destroyed-" + now.UTC().Format("20060102T150405Z")
	return aside, f.Dir.MoveAside(aside)
}

// leave remembers skipped machines in a new state directory, and returns the error about them.
func leave(f *fleet.Fleet, skipped []*fleet.Machine) error {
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
