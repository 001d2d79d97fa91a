package drill

import (
	"context"
	"slices"
	"time"

	"github.com/slipway/slipway/bootstrap/apply"
	"github.com/slipway/slipway/bootstrap/etcd/quorum"
	"github.com/slipway/slipway/bootstrap/etcd/recovery"
	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/operation"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/drill/report"
	"github.com/slipway/slipway/internal/node"
)

// survivorLag is how far the surviving member may be behind the lost ones: newer writes are lost with them.
const survivorLag = time.Second

// QuorumLoss removes etcd from a majority of the control planes: their manifests and data are moved aside, so that the
// cluster cannot get them back. Then it recovers etcd from a surviving member, and the others join again.
func QuorumLoss(ctx context.Context, f *fleet.Fleet, o Options) (*report.Report, error) {
	return drillEtcd(ctx, f, report.Report{Drill: "quorum-loss"}, 3, o, scenario{choose: chooseMajority, run: loseQuorum})
}

// chooseMajority chooses the leader and as many others as make a majority. It refuses if the cluster differs from its
// file.
func chooseMajority(ctx context.Context, d *drilling) error {
	if err := guardAsDeclared(ctx, d); err != nil {
		return err
	}
	leader, err := etcdLeader(ctx, d.fleet)
	if err != nil {
		return err
	}
	planes := d.fleet.ControlPlanes()
	d.victims = []*fleet.Machine{leader}
	for _, m := range slices.Backward(planes) {
		if m != leader && len(d.victims) < len(planes)/2+1 {
			d.victims = append(d.victims, m)
		}
	}
	return nil
}

func loseQuorum(ctx context.Context, d *drilling) error {
	kept := time.Now().Add(-survivorLag)
	d.rec.RecordFault("etcd and its data were taken away", false, fleet.Names(d.victims)...)
	aside := "drill-" + kept.UTC().Format("20060102T150405Z")
	// An interruption from here on would leave the cluster without quorum: recover it first.
	after := context.WithoutCancel(ctx)
	err := d.fleet.RunParallelStage("take away", d.victims, func(m *fleet.Machine, sink event.Sink) error {
		if err := m.Agent.KillPrograms(after, "etcd"); err != nil {
			return err
		}
		stop := node.StopRequest{Pods: []string{"etcd", layout.APIServer}, AsideDir: aside, Grace: fleet.StopGrace}
		if err := m.Agent.StopStaticPods(after, stop, sink); err != nil {
			return err
		}
		return quorum.MoveDataAside(after, d.fleet, m, sink)
	})
	if err != nil {
		return err
	}
	d.api.ExpectRestore(kept) // no majority is left that could acknowledge writes
	if err := d.recoverEtcd(after); err != nil {
		return err
	}
	if err := d.rejoin(after); err != nil {
		return err
	}
	return d.waitHealthy(after, d.fleet.ControlPlanes())
}

// recoverEtcd recovers etcd from a surviving member, as slipway etcd recover does.
func (d *drilling) recoverEtcd(ctx context.Context) error {
	f := d.fleet.Fork(d.fleet.Sink)
	defer f.Disconnect()
	_, err := recovery.Recover(recovery.Options{}).Run(ctx, f, operation.Consent{Yes: true})
	return err
}

// rejoin lets the lost members join again, as slipway apply does.
func (d *drilling) rejoin(ctx context.Context) error {
	d.rec.RecordReverted()
	f := d.fleet.Fork(d.fleet.Sink)
	defer f.Disconnect()
	_, err := apply.Operation(apply.Options{}).Run(ctx, f, operation.Consent{Yes: true})
	return err
}
