// Package reset implements slipway reset, which takes the machine that it runs on out of its cluster. reset.go has the
// steps. identify.go finds the machine's cluster, leave.go and etcd.go tell that cluster, and clean.go cleans the machine.
package reset

import (
	"cmp"
	"context"
	"errors"
	"os"
	"slices"
	"strings"

	"github.com/slipway/slipway/bootstrap/operation"
	"github.com/slipway/slipway/bootstrap/reach"
	"github.com/slipway/slipway/bootstrap/state/declaration"
	"github.com/slipway/slipway/bootstrap/state/lock"
	"github.com/slipway/slipway/bootstrap/step"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/client/kube"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/plan"
)

// Options are the settings of slipway reset.
type Options struct {
	Purge bool // delete etcd's data instead of moving it aside
	Force bool // reset the machine even if the cluster cannot be reached
	// BreakLock resets the machine although another operator's operation is unfinished on it.
	BreakLock bool
}

// Operation returns the operation that removes this machine from its cluster: it deletes the machine's etcd member and Node, and uninstalls
// everything that Slipway installed. If the cluster does not answer, it changes nothing unless [Options.Force]
// is set. It never takes the quorum from etcd. Running it again finishes an interrupted reset. Its reach must be
// of no cluster yet.
func Operation(o Options) operation.Operation[*operation.Plan] {
	return operation.New(operation.Reset, o.plan)
}

func (o Options) plan(ctx context.Context, via *reach.Reach, p *operation.Plan) (err error) {
	m := via.DeclareLocal(config.Node{})
	if via.Local.Has(layout.Home) { // otherwise the agent is not installed before the operator has agreed
		if err := m.GatherSelectedFacts(ctx, node.FactsRequest{}); err != nil {
			return err
		}
	}
	op := m.Facts.Operation
	// An operation that was started on this machine belongs to this operator.
	if op != nil && !strings.Contains(op.Operator, ":"+via.Local.Path(declaration.StateDir)+" ") {
		if !o.BreakLock {
			return lock.UnfinishedError(*op)
		}
		if err := lock.GuardInterrupted(ctx, via, *op); err != nil {
			return err
		}
	}
	c, err := identifyCluster(ctx, via.Local, m)
	if err != nil {
		return err
	}
	n := config.Node{Name: m.Facts.Node}
	if i := slices.IndexFunc(c.Nodes, func(other config.Node) bool { return other.Name == n.Name }); i >= 0 {
		n = c.Nodes[i]
	}
	certs, role, err := identifyRole(ctx, via.Local, m)
	if err != nil {
		return err
	}
	n.Role = cmp.Or(role, n.Role)
	via.Cluster, via.Certs, via.LocalNode = c, certs, n.Name
	m.Node, m.FormerClusterID = n, m.Facts.Cluster // root on the machine may reset it for any owner
	if op != nil {
		m.Agent.Operation = func() node.Operation { return *op }
	}
	r := &reset{Options: o, via: via, self: m}
	if err := via.RunStage("find", func(sink event.Sink) error { return r.tolerate(ctx, r.findPeers(ctx, sink)) }); err != nil {
		return err
	}
	if p.Subject, err = os.Hostname(); err != nil {
		return err
	}
	p.Risks = plan.RemoveNodes.Says(r.describe(p.Subject), p.Subject, m.Facts.Cluster)
	p.Risks = append(p.Risks, r.podRisks(ctx)...)
	p.Peers = func(context.Context) (*kube.Client, error) { return r.peers, nil }
	p.LockFailed = func(err error) error { return r.lockFailed(ctx, err) }
	p.Steps = slices.Concat(
		step.If(m.Facts.Cluster != "" && via.Certs != nil && !r.undeclared,
			step.Stage(via, "leave", "its etcd member and its Node are deleted", r.leave, n.Name)),
		step.Unlocked(step.OnMachines(via, "reset", "everything that Slipway installed is removed", via.Machines, r.clean)),
		// The others must list this machine as long as its keepalived runs.
		step.If(r.peers != nil, step.Stage(via, "balancers", "the other load balancers forget it, one at a time", r.updateBalancers)),
	)
	return nil
}

// reset is one run of [Operation].
type reset struct {
	Options
	via   *reach.Reach
	self  *reach.Machine
	peers *kube.Client // of the other control planes, if this machine is one
	// alone says that the cluster cannot be told, or not with its lock. The machine is cleaned all the same.
	alone           bool
	undeclared      bool // the cluster has given up this control plane already
	mayHaveLastCopy bool // of etcd's data: it is intact here, and no other voter runs
	cleaned         bool
	skipsBalancers  bool // the lock could not be taken for them
}

// describe returns what the operator must confirm about the machine named host.
func (r *reset) describe(host string) string {
	text := "This machine, " + host + ", leaves its cluster, and is cleaned"
	switch {
	case !r.mayHaveLastCopy || r.undeclared:
		return text
	case r.Purge:
		return text + ". It may have the last intact copy of etcd's data, which is deleted"
	}
	return text + ". It may have the last intact copy of etcd's data, which is moved aside"
}

// tolerate returns nil in place of an error that Force passes over. Otherwise it adds the remedy.
func (r *reset) tolerate(ctx context.Context, err error) error {
	switch {
	case err == nil, errors.Is(err, errQuorumNeeded), ctx.Err() != nil:
		return err
	case !r.Force && errors.Is(err, lock.ErrHeld): // it has a remedy that harms nothing
		return err
	case !r.Force:
		first := "nothing was changed on this machine; try again when the cluster answers, or"
		if r.mayHaveLastCopy {
			first = "nothing was changed. This machine may have the last intact copy of etcd's data: " +
				"`slipway doctor` says how the cluster comes back. If you do not need that data,"
		}
		return exit.Errorf(exit.Machine, "the cluster could not be told: %w", err).WithRemedy(first +
			" add `--accept stale-node` to take the machine apart all the same: " +
			"then its etcd member and its Node may stay in the cluster until somebody removes them")
	}
	r.alone = true
	event.Warn(r.via.Sink, "the cluster still counts this machine as its own: "+err.Error())
	return nil
}

func (r *reset) lockFailed(ctx context.Context, err error) error {
	if !r.cleaned {
		return r.tolerate(ctx, err)
	}
	r.skipsBalancers = true
	r.warnOfBalancers(err)
	return nil
}
