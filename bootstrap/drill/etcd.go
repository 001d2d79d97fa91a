package drill

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/slipway/slipway/bootstrap/etcd/quorum"
	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/operation"
	"github.com/slipway/slipway/bootstrap/step"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/wait"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/drill/report"
)

// drillEtcd runs a drill that breaks etcd. It needs at least so many control planes.
func drillEtcd(ctx context.Context, f *fleet.Fleet, about report.Report, least int, o Options, s scenario) (*report.Report, error) {
	if n := len(f.Cluster.ControlPlanes()); n < least {
		return nil, f.Cluster.Refuse(config.Objection{At: f.Cluster.Places.Cluster, Summary: "Too few control planes",
			Detail: fmt.Sprintf("The drill %s takes %d control planes, and the file declares %d: with fewer, "+
				"etcd does not survive it.", about.Drill, least, n)})
	}
	if o.Node != "" && !slices.ContainsFunc(f.Cluster.ControlPlanes(), func(n config.Node) bool { return n.Name == o.Node }) {
		return nil, fleet.FlagErrorf("node", "%q is none of the control planes: %s", o.Node,
			fleet.JoinNodeNames(f.Cluster.ControlPlanes()))
	}
	return breakCluster(ctx, f, about, o, s)
}

// breakCluster runs a drill that breaks something. All control planes must be healthy. Before and after the drill it
// ends all faults that drills have caused on them, also if this drill fails or is interrupted.
func breakCluster(ctx context.Context, f *fleet.Fleet, about report.Report, o Options, s scenario) (rep *report.Report, err error) {
	_, err = operation.New(operation.Drill, func(ctx context.Context, f *fleet.Fleet, p *operation.Plan) error {
		if err := connect(ctx, f); err != nil {
			return quorum.ExplainUnreached(ctx, f, err)
		}
		p.Steps = slices.Concat(
			// The fault of an interrupted drill may keep the API from serving the lock.
			step.Unlocked(step.New("prepare", "the faults of earlier drills end, and the cluster must be healthy", func(ctx context.Context) error {
				if err := mend(ctx, f); err != nil {
					return err
				}
				if err := guardHealthy(ctx, f); err != nil {
					return err
				}
				return guardInService(ctx, f)
			})),
			step.New("drill", about.Drill+", under load", func(ctx context.Context) (err error) {
				rep, err = underLoad(ctx, f, o, about, s)
				return err
			}),
		)
		began := false
		p.Begin = func(context.Context) error {
			began = true
			return nil
		}
		p.Close = func(ctx context.Context, failed error) error {
			if !began {
				return failed
			}
			late, cancel := context.WithTimeout(context.WithoutCancel(ctx), cleanUpTimeout)
			defer cancel()
			return errors.Join(failed, mend(late, f))
		}
		return nil
	}).Run(ctx, f, operation.Consent{})
	return rep, err
}

// mend undoes what drills do to control planes. It does nothing on healthy ones.
func mend(ctx context.Context, f *fleet.Fleet) error {
	return f.RunParallelStage("mend", f.ControlPlanes(), func(m *fleet.Machine, _ event.Sink) error { return m.Agent.EndFaults(ctx) })
}

// etcdLeader finds the machine whose etcd member is the leader.
func etcdLeader(ctx context.Context, f *fleet.Fleet) (*fleet.Machine, error) {
	var reasons []error
	for _, m := range f.ControlPlanes() {
		client, err := m.Etcd()
		if err != nil {
			return nil, err
		}
		s, err := client.Status(ctx)
		if err == nil && s.ID == s.Leader {
			return m, client.Close()
		}
		reasons = append(reasons, err, client.Close())
	}
	return nil, errors.Join(append([]error{errors.New("no etcd member leads")}, reasons...)...)
}

// mendVictims undoes what was done to the victims, also after an interruption, and waits until they are healthy. fault
// is the error of the scenario so far: it is returned after mending.
func (d *drilling) mendVictims(ctx context.Context, stage string, fault error) error {
	after := context.WithoutCancel(ctx)
	ended := d.fleet.RunParallelStage(stage, d.victims, func(m *fleet.Machine, _ event.Sink) error { return m.Agent.EndFaults(after) })
	d.rec.RecordReverted()
	if err := errors.Join(fault, ended); err != nil {
		return err
	}
	return d.waitHealthy(ctx, d.victims)
}

// waitHealthy waits until these machines are healthy and their nodes Ready, and notes it in the report.
func (d *drilling) waitHealthy(ctx context.Context, machines []*fleet.Machine) error {
	err := d.fleet.RunParallelStage("come back", machines, func(m *fleet.Machine, sink event.Sink) error {
		ctx, cancel := d.fleet.WithTimeout(ctx)
		defer cancel()
		return wait.Wait(ctx, sink, append(m.ReadyConditions(), wait.Condition{
			Name: "the node is Ready", Node: m.Node.Name, Test: func(ctx context.Context) error { return m.CheckNodeReady(ctx) },
		})...)
	})
	if err == nil {
		d.rec.RecordRecovered()
	}
	return err
}
