package drill

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/slipway/slipway/bootstrap/etcd/quorum"
	"github.com/slipway/slipway/bootstrap/etcd/snapshots"
	"github.com/slipway/slipway/bootstrap/operation"
	"github.com/slipway/slipway/bootstrap/reach"
	"github.com/slipway/slipway/bootstrap/recovery"
	"github.com/slipway/slipway/bootstrap/restore"
	"github.com/slipway/slipway/bootstrap/step"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/base/wait"
	"github.com/slipway/slipway/internal/check/status"
	"github.com/slipway/slipway/internal/client/agent"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/drill/report"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/node/call"
)

// drillEtcd returns a drill that breaks etcd. It needs at least so many control planes.
func drillEtcd(about report.Report, least int, o Options, s scenario) operation.Operation[*Plan] {
	return operation.Returning(operation.Drill, func(ctx context.Context, via *reach.Reach, p *Plan) error {
		planes := via.Cluster.ControlPlanes()
		if len(planes) < least {
			return via.Cluster.Refuse(config.Objection{At: via.Cluster.Places.Cluster, Summary: "Too few control planes",
				Detail: fmt.Sprintf("The drill %s takes %d control planes, and the file declares %d: with fewer, "+
					"etcd does not survive it.", about.Drill, least, len(planes))})
		}
		if o.Node != "" && !slices.ContainsFunc(planes, func(n config.Node) bool { return n.Name == o.Node }) {
			return exit.FlagErrorf("node", "%q is none of the control planes: %s", o.Node, config.JoinNodeNames(planes))
		}
		return planFault(ctx, via, about, o, p, s)
	})
}

// planFault plans a drill that breaks something. All control planes must be healthy. Before and after the drill it
// ends all faults that drills have caused on them, also if this drill fails or is interrupted.
func planFault(ctx context.Context, via *reach.Reach, about report.Report, o Options, p *Plan, s scenario) error {
	if err := connect(ctx, via); err != nil {
		return quorum.ExplainUnreached(ctx, via, err)
	}
	p.Steps = slices.Concat(
		// The fault of an interrupted drill may keep the API from serving the lock.
		step.Unlocked(step.New("prepare", "the faults of earlier drills end, and the cluster must be healthy", func(ctx context.Context) error {
			if err := endFaults(ctx, via); err != nil {
				return err
			}
			if err := guardHealthy(ctx, via); err != nil {
				return err
			}
			return guardInService(ctx, via)
		})),
		drillStep(via, o, about, p, s),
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
		return errors.Join(failed, endFaults(late, via))
	}
	return nil
}

// endFaults undoes what drills do to control planes. It does nothing on healthy ones.
func endFaults(ctx context.Context, via *reach.Reach) error {
	return via.RunParallelStage("mend", via.ControlPlanes(), func(m *reach.Machine, _ event.Sink) error {
		return agent.Do(ctx, m.Agent, call.EndFaults, call.None{})
	})
}

// etcdLeader finds the machine whose etcd member is the leader.
func etcdLeader(ctx context.Context, via *reach.Reach) (*reach.Machine, error) {
	var reasons []error
	for _, m := range via.ControlPlanes() {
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
	ended := d.via.RunParallelStage(stage, d.victims, func(m *reach.Machine, _ event.Sink) error {
		return agent.Do(after, m.Agent, call.EndFaults, call.None{})
	})
	d.rec.RecordReverted()
	if err := errors.Join(fault, ended); err != nil {
		return err
	}
	return d.waitHealthy(ctx, d.victims)
}

// waitHealthy waits until these machines are healthy and their nodes Ready, and notes it in the report.
func (d *drilling) waitHealthy(ctx context.Context, machines []*reach.Machine) error {
	err := d.via.RunParallelStage("come back", machines, func(m *reach.Machine, sink event.Sink) error {
		ctx, cancel := d.via.WithTimeout(ctx)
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

// LeaderLoss returns the drill that kills the etcd leader's process, as a crash would, and waits until the kubelet has restarted it.
func LeaderLoss(o Options) operation.Operation[*Plan] {
	return drillEtcd(report.Report{Drill: "leader-loss"}, 3, o, scenario{run: func(ctx context.Context, d *drilling) error {
		// Looked up only now: the leader may have changed since the load began.
		m, err := etcdLeader(ctx, d.via)
		if err != nil {
			return err
		}
		only := []*reach.Machine{m}
		err = d.via.RunParallelStage("kill", only, func(m *reach.Machine, _ event.Sink) error {
			d.rec.RecordFault("etcd's leader was killed", false, m.Node.Name)
			return agent.Do(ctx, m.Agent, call.KillPrograms, node.KillRequest{Programs: []string{"etcd"}})
		})
		if err != nil {
			return err
		}
		return d.waitHealthy(ctx, only)
	}})
}

// survivorLag is how far the surviving member may be behind the lost ones: newer writes are lost with them.
const survivorLag = time.Second

// QuorumLoss returns the drill that removes etcd from a majority of the control planes: their manifests and data are moved aside, so that the
// cluster cannot get them back. Then it recovers etcd from a surviving member, and the others join again.
// Cutting them off would not do: they would keep their data and be a majority, so the recovery would refuse.
func QuorumLoss(o Options) operation.Operation[*Plan] {
	return drillEtcd(report.Report{Drill: "quorum-loss"}, 3, o, scenario{choose: chooseMajority, run: loseQuorum})
}

// chooseMajority chooses the leader and as many others as make a majority. It refuses if the cluster differs from its
// file.
func chooseMajority(ctx context.Context, d *drilling) error {
	if err := guardAsDeclared(ctx, d); err != nil {
		return err
	}
	leader, err := etcdLeader(ctx, d.via)
	if err != nil {
		return err
	}
	planes := d.via.ControlPlanes()
	d.victims = []*reach.Machine{leader}
	for _, m := range slices.Backward(planes) {
		if m != leader && !status.NewMajority(len(planes), len(d.victims)).HasQuorum() {
			d.victims = append(d.victims, m)
		}
	}
	return nil
}

func loseQuorum(ctx context.Context, d *drilling) error {
	kept := time.Now().Add(-survivorLag)
	d.rec.RecordFault("etcd and its data were taken away", false, reach.Names(d.victims)...)
	aside := "drill-" + kept.UTC().Format("20060102T150405Z")
	// An interruption from here on would leave the cluster without quorum: recover it first.
	after := context.WithoutCancel(ctx)
	err := d.via.RunParallelStage("take away", d.victims, func(m *reach.Machine, sink event.Sink) error {
		if err := agent.Do(after, m.Agent, call.KillPrograms, node.KillRequest{Programs: []string{"etcd"}}); err != nil {
			return err
		}
		stop := node.StopRequest{Pods: []string{"etcd", layout.APIServer}, AsideDir: aside, Grace: reach.StopGrace}
		if err := agent.Run(after, m.Agent, call.StopStaticPods, stop, sink); err != nil {
			return err
		}
		return quorum.MoveDataAside(after, d.via, m, sink)
	})
	if err != nil { // some members are gone by now
		return exit.Wrap(err).WithRemedy("`slipway apply` brings the members back. If etcd has no quorum, run `slipway etcd recover` first")
	}
	d.api.ExpectRestore(kept) // no majority is left that could acknowledge writes
	if err := d.recoverEtcd(after); err != nil {
		return err
	}
	return d.waitHealthy(after, d.via.ControlPlanes())
}

// recoverEtcd runs slipway etcd recover: a surviving member continues alone, and the apply lets the others join again.
func (d *drilling) recoverEtcd(ctx context.Context) error {
	via := d.via.Fork(d.via.Sink)
	defer via.Disconnect()
	p, err := recovery.Recover(recovery.Options{}).Prepare(ctx, via)
	if err != nil {
		return err
	}
	p.End = func(_ context.Context, failed error) error { // the survivor serves, and the apply is next
		if failed == nil {
			d.rec.RecordReverted()
		}
		return failed
	}
	return p.Run(ctx, operation.Consent{Yes: true})
}

const (
	// DefaultDiskFullDuration is the default for how long [DiskFull] keeps the disk full after etcd has stopped.
	DefaultDiskFullDuration = 20 * time.Second
	// maxFill is the most that a drill writes, in bytes. A larger disk is seldom etcd's alone, and takes long to fill.
	maxFill = 64 << 30
	// writeWeight makes each write larger, in bytes: etcd allocates space ahead, and with small writes it would need
	// more only after minutes.
	writeWeight = 32 << 10
	// fullWithin is how long etcd may take to stop on a full disk.
	fullWithin = 3 * time.Minute
)

// DiskFull returns the drill that fills the disk of one etcd follower and waits until its etcd has stopped. After o.Duration it frees the space,
// and the member must recover by itself.
func DiskFull(o Options) operation.Operation[*Plan] {
	return drillEtcd(report.Report{Drill: "disk-full"}, 3, o, scenario{weight: writeWeight, choose: chooseDisk, run: fillDisk})
}

// chooseDisk chooses a follower: losing the leader is another drill.
func chooseDisk(ctx context.Context, d *drilling) error {
	leader, err := etcdLeader(ctx, d.via)
	if err != nil {
		return err
	}
	for _, m := range d.via.ControlPlanes() {
		if m.Node.Name != d.Node && (d.Node != "" || m == leader) {
			continue
		}
		err := guardDisk(ctx, m)
		if err == nil {
			d.victims = []*reach.Machine{m}
			return nil
		}
		if !errors.Is(err, exit.ErrUnfit) || d.Node != "" {
			return err
		}
		d.via.Sink.Emit(event.Event{Kind: event.Warning, Node: m.Node.Name, Message: "its disk is not filled: " + err.Error()})
	}
	return exit.Unfit("", "no control plane but etcd's leader has a file system of its own for "+layout.Etcd,
		"mount one there that is only etcd's, up to 64 GiB: what else is on a shared one would suffer, "+
			"and the kubelet would evict pods")
}

// guardDisk refuses a disk that is not only etcd's, or too large to fill.
func guardDisk(ctx context.Context, m *reach.Machine) error {
	disk, err := agent.Ask(ctx, m.Agent, call.EtcdDisk, call.None{})
	if err != nil {
		return err
	}
	refuse := func(what string, args ...any) error {
		return exit.Unfit(m.Node.Name, fmt.Sprintf(what, args...), "mount a file system there that is only etcd's, up to 64 GiB")
	}
	switch {
	case !disk.Dedicated:
		return refuse("%s is on a file system with other things, which would suffer, too", layout.Etcd)
	case disk.Free > maxFill:
		return refuse("%s has %d GiB free, which is more than a drill fills", layout.Etcd, disk.Free>>30)
	}
	return nil
}

func fillDisk(ctx context.Context, d *drilling) error {
	err := d.via.RunParallelStage("fill", d.victims, func(m *reach.Machine, _ event.Sink) error {
		// If this program is killed, the machine frees the space by itself: always later than mendVictims would.
		return agent.Do(ctx, m.Agent, call.FillEtcdDisk, node.FillRequest{For: fullWithin + d.Duration + 2*time.Minute})
	})
	if err != nil {
		return err
	}
	d.rec.RecordFault("the disk of etcd's data was filled", false, reach.Names(d.victims)...)
	err = d.waitUntilFull(ctx)
	if err == nil {
		err = passTime(ctx, d.via, "full", d.Duration)
	}
	return d.mendVictims(ctx, "empty", err)
}

// waitUntilFull waits until the victim's etcd has stopped for lack of space.
func (d *drilling) waitUntilFull(ctx context.Context) error {
	return d.via.RunParallelStage("felt", d.victims, func(m *reach.Machine, sink event.Sink) error {
		ctx, cancel := context.WithTimeout(ctx, fullWithin)
		defer cancel()
		return wait.Wait(ctx, sink, wait.Condition{Name: "its etcd stops for want of space", Node: m.Node.Name,
			Test: func(ctx context.Context) error {
				if m.CheckEtcdHealthy(ctx) == nil {
					return errors.New("it has all that it needs: a higher --rate fills what it has allocated ahead sooner")
				}
				return nil
			}})
	})
}

// Restore returns the drill that takes a snapshot under load, lets clients write for o.Duration, and restores it. The snapshot stays in the
// state directory: if the drill is killed while it restores, slipway backup restore finishes with it.
func Restore(o Options) operation.Operation[*Plan] {
	return drillEtcd(report.Report{Drill: "restore"}, 1, o, scenario{choose: guardAsDeclared, run: restoreSnapshot})
}

func restoreSnapshot(ctx context.Context, d *drilling) error {
	// The member that gives the snapshot answers a linearizable read first: it has everything that was acknowledged until now.
	kept := time.Now()
	source := d.via.Fork(d.via.Sink)
	defer source.Disconnect()
	taken, err := snapshots.Save(ctx, source, snapshots.Options{})
	if err != nil {
		return err
	}
	if err := passTime(ctx, d.via, "write on", d.Duration); err != nil {
		return err
	}
	target := d.via.Fork(event.SinkFunc(func(e event.Event) {
		switch {
		case e.Node != "" || e.Subject != "":
		case e.Stage == "stop" && e.Kind == event.Started:
			d.rec.RecordFault("etcd went back to a snapshot", false, reach.Names(d.via.ControlPlanes())...)
		case e.Stage == "stop" && e.Kind == event.Done:
			d.api.ExpectRestore(kept) // no API server answers now
		}
		d.via.Sink.Emit(e)
	}))
	defer target.Disconnect()
	p, err := restore.Operation(restore.Options{Path: taken.Path}).Prepare(ctx, target)
	if err != nil {
		return err
	}
	// An interruption from here on would leave the cluster half restored: finish first.
	after := context.WithoutCancel(ctx)
	if err := p.Run(after, operation.Consent{Yes: true}); err != nil {
		return err
	}
	return d.waitHealthy(after, d.via.ControlPlanes())
}
