package join

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/state/declaration"
	"github.com/slipway/slipway/bootstrap/state/lock"
	"github.com/slipway/slipway/internal/base/durable"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/client/kube"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/node"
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

// Reset removes this machine from its cluster: it deletes the machine's etcd member and Node, and uninstalls
// everything that Slipway installed. If the cluster does not answer, Reset changes nothing unless [ResetOptions.Force]
// is set. It never takes the quorum from etcd. Running it again finishes an interrupted reset. f must be
// of no cluster yet.
func Reset(ctx context.Context, f *fleet.Fleet, o ResetOptions) (err error) {
	local := f.DeclareLocal(config.Node{})
	if local.Facts, err = local.Agent.GatherFacts(ctx, node.FactsRequest{}); err != nil {
		return err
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
	var peers []*kube.Client
	err = f.RunStage("leave", func(sink event.Sink) (err error) {
		peers, err = leaveCluster(ctx, f, m, sink)
		switch {
		case err == nil, errors.Is(err, errQuorumNeeded), ctx.Err() != nil:
			return err
		case !o.Force:
			return exit.Errorf(exit.Machine, "the cluster could not be told: %w", err).WithRemedy(
				"nothing was changed on this machine; try again when the cluster answers, or add --force to take the machine " +
					"apart all the same: then its etcd member and its Node may stay in the cluster until somebody removes them")
		}
		fleet.Warn(sink, "the cluster still counts this machine as its own: "+err.Error())
		if m.Node.Role != config.ControlPlane || !m.Node.Address.IsValid() {
			return nil
		}
		return forceLeaveEtcd(ctx, f, m.Node, sink)
	})
	if err != nil {
		return err
	}
	err = f.RunParallelStage("reset", f.Machines, func(m *fleet.Machine, sink event.Sink) error {
		mayBeLast := len(peers) == 0 && m.Node.Role == config.ControlPlane && m.Facts.EtcdData != node.NoEtcdData
		if mayBeLast && f.Certs != nil && !o.Purge {
			if err := keepKeys(f.Certs, f.Local.Path(layout.Removed), sink); err != nil {
				return fmt.Errorf("keep the cluster's keys: %w", err)
			}
		}
		return m.Clean(ctx, o.Purge, sink)
	})
	if err == nil && len(peers) > 0 {
		removeFromBalancers(ctx, f, m, peers)
	}
	return err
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
