package join

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/operation"
	"github.com/slipway/slipway/bootstrap/state/declaration"
	"github.com/slipway/slipway/bootstrap/state/lock"
	"github.com/slipway/slipway/bootstrap/step"
	"github.com/slipway/slipway/internal/base/durable"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/base/wait"
	"github.com/slipway/slipway/internal/client/kube"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/plan"
	"github.com/slipway/slipway/internal/statedir"
	"github.com/slipway/slipway/pki"
)

// ResetOptions are the settings of slipway reset.
type ResetOptions struct {
	Purge bool // delete etcd's data instead of moving it aside
	Force bool // reset the machine even if the cluster cannot be reached
	// BreakLock resets the machine although another operator's operation is unfinished on it.
	BreakLock bool
}

// Reset returns the operation that removes this machine from its cluster: it deletes the machine's etcd member and Node, and uninstalls
// everything that Slipway installed. If the cluster does not answer, Reset changes nothing unless [ResetOptions.Force]
// is set. It never takes the quorum from etcd. Running it again finishes an interrupted reset. Its fleet must be
// of no cluster yet.
func Reset(o ResetOptions) operation.Operation[*operation.Plan] {
	return operation.New(operation.Reset, o.plan)
}

func (o ResetOptions) plan(ctx context.Context, f *fleet.Fleet, p *operation.Plan) (err error) {
	local := f.DeclareLocal(config.Node{})
	if f.Local.Has(layout.Home) { // otherwise the agent is not installed before the operator has agreed
		if local.Facts, err = local.Agent.GatherFacts(ctx, node.FactsRequest{}); err != nil {
			return err
		}
	}
	op := local.Facts.Operation
	// An operation that was started on this machine belongs to this operator.
	if op != nil && !strings.Contains(op.Operator, ":"+f.Local.Path(declaration.StateDir)+" ") && !o.BreakLock {
		return lock.UnfinishedError(*op)
	}
	c, err := identifyCluster(ctx, f.Local, local)
	if err != nil {
		return err
	}
	n := config.Node{Name: local.Facts.Node}
	if i := slices.IndexFunc(c.Nodes, func(other config.Node) bool { return other.Name == n.Name }); i >= 0 {
		n = c.Nodes[i]
	}
	certs, role, err := identifyRole(ctx, f.Local, local)
	if err != nil {
		return err
	}
	n.Role = cmp.Or(role, n.Role)
	f.Cluster, f.Certs, f.LocalNode = c, certs, n.Name
	m := f.DeclareLocal(n)
	m.Facts, m.FormerClusterID = local.Facts, local.Facts.Cluster // root on the machine may reset it for any owner
	if op != nil {
		m.Agent.Operation = func() node.Operation { return *op }
	}
	r := &reset{ResetOptions: o, fleet: f, self: m}
	if err := f.RunStage("find", func(sink event.Sink) error { return r.tolerate(ctx, r.findPeers(ctx, sink)) }); err != nil {
		return err
	}
	if p.Subject, err = os.Hostname(); err != nil {
		return err
	}
	p.Risks = plan.RemoveNodes.Says("This machine, "+p.Subject+", leaves its cluster, and is cleaned", p.Subject, m.Facts.Cluster)
	p.Peers = func(context.Context) ([]*kube.Client, error) { return r.peers, nil }
	p.LockFailed = func(err error) error { return r.lockFailed(ctx, err) }
	p.Steps = slices.Concat(
		step.If(m.Facts.Cluster != "" && f.Certs != nil && !r.undeclared,
			step.Stage(f, "leave", "its etcd member and its Node are deleted", r.leave, n.Name)),
		step.Unlocked(step.OnMachines(f, "reset", "everything that Slipway installed is removed", f.Machines, r.clean)),
		// The others must list this machine as long as its keepalived runs.
		step.If(len(r.peers) > 0, step.Stage(f, "balancers", "the other load balancers forget it, one at a time", r.updateBalancers)),
	)
	return nil
}

// reset is one run of [Reset].
type reset struct {
	ResetOptions
	fleet *fleet.Fleet
	self  *fleet.Machine
	peers []*kube.Client // of the other control planes, if this machine is one
	// alone says that the cluster cannot be told, or not with its lock. The machine is cleaned all the same.
	alone          bool
	undeclared     bool // the cluster has given up this control plane already
	cleaned        bool
	skipsBalancers bool // the lock could not be taken for them
}

// tolerate returns nil in place of an error that Force passes over. Otherwise it adds the remedy.
func (r *reset) tolerate(ctx context.Context, err error) error {
	switch {
	case err == nil, errors.Is(err, errQuorumNeeded), ctx.Err() != nil:
		return err
	case !r.Force:
		return exit.Errorf(exit.Machine, "the cluster could not be told: %w", err).WithRemedy(
			"nothing was changed on this machine; try again when the cluster answers, or add --force to take the machine " +
				"apart all the same: then its etcd member and its Node may stay in the cluster until somebody removes them")
	}
	r.alone = true
	fleet.Warn(r.fleet.Sink, "the cluster still counts this machine as its own: "+err.Error())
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

// leave takes the machine out of its cluster. With Force, a control plane leaves at least etcd, if that has a quorum.
func (r *reset) leave(ctx context.Context, sink event.Sink) error {
	f, m := r.fleet, r.self
	var err error
	switch {
	case r.alone:
	case m.Node.Role != config.ControlPlane:
		err = deleteOwnNode(ctx, m, sink)
	case len(r.peers) > 0:
		err = waitToLeave(ctx, sink, wait.Condition{Name: "node and etcd member have left", Node: m.Node.Name,
			Test: func(ctx context.Context) error { return removeControlPlane(ctx, f, m, r.peers[0]) }})
	}
	if err := r.tolerate(ctx, err); err != nil {
		return err
	}
	if r.alone && m.Node.Role == config.ControlPlane && m.Node.Address.IsValid() {
		return forceLeaveEtcd(ctx, f, m.Node, sink)
	}
	return nil
}

func (r *reset) clean(ctx context.Context, m *fleet.Machine, sink event.Sink) error {
	f := r.fleet
	mayBeLast := len(r.peers) == 0 && m.Node.Role == config.ControlPlane && m.Facts.EtcdData != node.NoEtcdData
	if mayBeLast && f.Certs != nil && !r.Purge {
		if err := keepKeys(f.Certs, f.Local.Path(layout.Removed), sink); err != nil {
			return fmt.Errorf("keep the cluster's keys: %w", err)
		}
	}
	r.cleaned = true
	return m.Clean(ctx, r.Purge, sink)
}

// updateBalancers removes the machine from the other nodes' load balancers. A failure is only a warning: the next join
// or reset updates them.
func (r *reset) updateBalancers(ctx context.Context, sink event.Sink) error {
	if r.skipsBalancers {
		return nil
	}
	s, err := declaration.Refresh(ctx, r.fleet, r.peers[0])
	if err == nil && s.Open {
		err = updateBalancers(ctx, r.fleet, r.peers[0], r.self, sink)
	}
	if err != nil {
		r.warnOfBalancers(err)
	}
	return nil
}

func (r *reset) warnOfBalancers(err error) {
	fleet.Warn(r.fleet.Sink, "balancers still count this machine among the control planes, which does no harm: "+err.Error())
}

// keepKeys saves certs as a new state directory below removed. The last control plane may have the only keys to the
// Secrets in the data that is moved aside.
func keepKeys(certs *pki.Set, removed string, sink event.Sink) error {
	path := filepath.Join(removed, time.Now().UTC().Format("20060102T150405Z"), "state")
	if err := durable.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return err
	}
	dir, err := statedir.Open(path)
	if err != nil {
		return err
	}
	defer dir.Close()
	if err := dir.Save(certs); err != nil {
		return err
	}
	fleet.Warn(sink, "the cluster's keys are kept in "+path+", because etcd's data needs them: delete them with that data")
	return nil
}
