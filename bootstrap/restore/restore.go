// Package restore gives etcd the data of an archive or a snapshot, on the same machines or on new ones. A restore ends
// when etcd serves that data. All the rest is the ordinary apply, which it then runs.
//
// This file has the restore from top to bottom. data.go brings the data to the members, and the others have the
// checks of its plan.
package restore

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path"
	"slices"
	"time"

	"github.com/slipway/slipway/bootstrap/apply"
	"github.com/slipway/slipway/bootstrap/etcd/snapshots"
	"github.com/slipway/slipway/bootstrap/operation"
	"github.com/slipway/slipway/bootstrap/reach"
	"github.com/slipway/slipway/bootstrap/state/declaration"
	"github.com/slipway/slipway/bootstrap/state/desired"
	"github.com/slipway/slipway/bootstrap/state/record"
	"github.com/slipway/slipway/bootstrap/step"
	"github.com/slipway/slipway/bootstrap/step/install"
	"github.com/slipway/slipway/bootstrap/step/takeover"
	"github.com/slipway/slipway/components"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/base/wait"
	"github.com/slipway/slipway/internal/client/agent"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/node/call"
	"github.com/slipway/slipway/internal/plan"
	"github.com/slipway/slipway/internal/statedir"
	"github.com/slipway/slipway/pki"
)

// Options names the archive to restore, and holds what the user has confirmed about it and about unreachable machines.
type Options struct {
	Path         string        // an archive, a snapshot of etcd, or a member's data; NODE:/PATH for an archive or data on a machine; "" for the newest in the state directory
	Name         string        // name for messages and the journal, such as an s3:// URL; "" for Path
	Identities   []string      // age or SSH key files that decrypt the archive; without any, the cluster's key is looked for
	CAHash       string        // expected hash of the cluster's CA, as "sha256:…"; may be empty
	SignedCAs    string        // PEM file with new certificates of intermediate CAs, read if a CA has expired; may be empty
	Trust        bool          // accept an archive whose origin cannot be verified
	TrustRetired bool          // accept an archive that a retired key has signed
	DropLater    bool          // accept that later data than that of the archive is not used
	Gone         []string      // former control planes whose machines are dead for good
	AllowReuse   []string      // denied names that declared nodes may have
	Others       []config.Node // other control planes that this machine knows of, in a cluster made by hand
	// The serial number of the cluster's record, if the user agrees to undo other operators' work.
	Overrule string
	Anew     bool     // replace the data although another restore, or the apply after this one, is unfinished
	Flags    []string // other words of the command line that a remedy must repeat
}

// Restore holds what the restore of one archive or snapshot has observed and decided.
type Restore struct {
	via        *reach.Reach
	options    Options
	source     *source
	journal    statedir.Restore
	history    history
	missing    missing
	desired    *components.Input
	members    []*reach.Machine // the control planes that get the data, or have it from an interrupted run
	expired    *pki.Set         // the keys before this run has extended their CAs; nil if it has not
	unnamed    bool             // the user has named no backup
	takingOver bool             // a takeover from kubeadm is unfinished
	inPlace    bool             // the file declares control planes of the cluster
	copyOf     string           // ID of the original if this run makes a new copy; else ""
	signed     bool             // the archive is signed by the cluster's known CA
	keysKnown  bool             // the state directory or a control plane vouches for the CA
	oldState   string           // the state directory of a destroyed cluster, if the keys come from there
	misnamed   string           // why the archive's name does not fit its time; "" if it does
	flaws      []string         // warnings about stored declarations that cannot be read whole
}

// Operation returns the restore that options describe. After an interruption, a restore of the same archive finishes it.
// Other changes of the cluster are refused until etcd serves the data.
func Operation(options Options) operation.Operation[*Plan] {
	return operation.Operation[*Plan]{Kind: operation.Restore, Plan: func(ctx context.Context, via *reach.Reach) (*Plan, error) {
		r := newRestore(via, options)
		p, err := r.plan(ctx)
		if err != nil {
			return nil, r.withMissing(err)
		}
		return p, nil
	}}
}

// newRestore returns a [Restore] for the cluster of via. It does no I/O.
func newRestore(via *reach.Reach, options Options) *Restore {
	return &Restore{via: via, options: options}
}

// plan checks the archive and the machines, and returns what the restore would do. It refuses a restore that would
// fail. It changes nothing on the machines, except that it copies Slipway's agent there.
func (r *Restore) plan(ctx context.Context) (*Plan, error) {
	err := inOrder(ctx, r.readBackup, r.connect, r.findCerts, r.chooseIdentity, r.readRecord, r.observe)
	if err != nil {
		return nil, err
	}
	if r.isRestoredAlready(ctx) {
		return r.planOnlyApply(), nil
	}
	err = inOrder(ctx, r.guardUndoing, r.findMembers, r.findFormer, r.guardComplete, r.guardMachines, r.followFormer, r.guardComplete)
	if err != nil {
		return nil, err
	}
	p, err := r.compare(ctx)
	if err != nil {
		return nil, err
	}
	if !r.journal.HasData { // otherwise an API server that comes up meanwhile shows the backup's record
		p.Recheck = r.history.log.GuardUnchanged
	}
	p.Begin, p.Steps, p.End, p.Close = r.begin, r.steps(p), r.discardUnused, snapshots.PruneAfter(r.via, snapshots.BeforeRestore)
	return p, nil
}

// inOrder calls the phases of a plan until one fails.
func inOrder(ctx context.Context, phases ...func(context.Context) error) error {
	for _, phase := range phases {
		if err := phase(ctx); err != nil {
			return err
		}
	}
	return nil
}

// steps returns the steps of p, in their order.
func (r *Restore) steps(p *Plan) []plan.Step {
	via, needsData := r.via, !r.journal.HasData // otherwise an interrupted restore has replaced it already
	var stopping []*reach.Machine
	if needsData {
		stopping = r.members
	}
	starting := slices.Concat(r.members, via.WithRole(config.LoadBalancer))
	return slices.Concat(
		step.If(r.takingOver, step.New("take-over", "kubeadm's control planes get etcd's tools",
			func(ctx context.Context) error { return takeover.Claim(ctx, via) }, reach.Names(via.ControlPlanes())...)),
		step.If(needsData, preloadSteps(via, reach.WithChanges(starting))),
		step.If(needsData, step.New("prepare", "the backup's data is sent, and made ready beside the present data",
			r.prepareData, reach.Names(r.members)...)),
		step.If(needsData, step.New("snapshot", "etcd's present data goes to the state directory", r.snapshotBefore)),
		step.StoppingAPI(step.New("journal", "the restore is noted; other commands are refused until etcd serves", r.beginJournal)),
		step.New("compare", "the machines get what they still lack for their start",
			func(ctx context.Context) error { return r.prepareStart(ctx, starting) }, reach.Names(starting)...),
		r.stopStep(stopping),
		step.If(needsData, step.New("data", "etcd's data is moved aside and replaced", r.replaceData, reach.Names(r.members)...)),
		step.New("start", "etcd, API servers and load balancers start",
			func(ctx context.Context) error { return r.start(ctx, starting) }, reach.Names(starting)...),
		step.OnMachines(via, "clean", "cleaned, since it is no longer part of the cluster", answering(via.Former), clean),
		step.New("restored", "the restore is recorded; other commands are allowed again", func(ctx context.Context) error {
			err := r.finish(ctx)
			p.isRestored = err == nil
			return err
		}),
		apply.Follow(via, &p.Plan),
	)
}

// begin runs after the lock was taken, and before the first step.
func (r *Restore) begin(context.Context) error {
	if !r.via.Local.Has(declaration.File) { // a machine of the cluster keeps its file until the journal lists the others
		if err := r.saveDeclaration(); err != nil {
			return err
		}
	}
	if err := r.saveIdentity(); err != nil {
		return err
	}
	if r.takingOver { // after the restore, no control plane shows that any more
		if err := takeover.SaveBegun(r.via); err != nil {
			return err
		}
	}
	if _, _, onMachine := cutMachine(r.options.Path); !onMachine {
		snapshots.Keep(r.via, r.options.Path)
	}
	return nil
}

// preloadSteps returns the steps that copy programs and images to machines while the cluster still runs. They shorten
// the outage.
func preloadSteps(via *reach.Reach, machines []*reach.Machine) []plan.Step {
	return slices.Concat(
		install.SendStep(via, machines),
		step.If(len(machines) > 0, step.New("images", "images and etcd's tools are installed, which disturbs nothing",
			func(ctx context.Context) error {
				return install.UnpackImages(ctx, via, machines, preloadState)
			}, reach.Names(machines)...)),
	)
}

// preloadState is the part of m's State that can be installed without disturbing anything. On a machine in use, these
// are images and etcd's tools, which restore the data. On a new machine, or one whose containerd is down, it is
// everything but the kubelet and its static pods. A containerd that is kubeadm's, or runs with a damaged store, can take
// nothing yet.
func preloadState(m *reach.Machine) node.State {
	s := install.Partial(m.State)
	fresh := node.StartsUnit(m.Changes, node.ContainerdUnitID) || slices.ContainsFunc(m.Changes, func(c node.Change) bool {
		return c.ID == node.KubeletUnitID && c.Action != node.Restart
	})
	s.Resources = slices.DeleteFunc(slices.Clone(s.Resources), func(res node.Resource) bool {
		switch {
		case node.EndsContainers(m.Changes), m.FromKubeadm:
			return true
		case res.File != nil && res.File.Once != "": // the mark of etcd's data comes with that data
			return true
		case fresh:
			return res.ID() == node.KubeletUnitID || res.File != nil && path.Dir(res.File.Path) == layout.Manifests
		}
		return res.Image == nil && !install.IsEtcdTool(res)
	})
	return s
}

// snapshotBefore saves the data that the restore replaces. If that fails, the restore goes on: a cluster that gives no
// snapshot may be the reason for it, and the members' old data is moved aside, not deleted.
func (r *Restore) snapshotBefore(ctx context.Context) error {
	isResumed := !r.journal.Begun.IsZero()
	take := snapshots.TakeBeforeAnyway
	if isResumed || !r.via.View().HasServed() { // the files hold nothing that the first run has not saved
		take = snapshots.TakeBefore
	}
	path, err := take(ctx, r.via, snapshots.BeforeRestore)
	if failed, ok := errors.AsType[*snapshots.Error](err); ok {
		event.Warn(r.via.Sink, fmt.Sprintf("no snapshot of the present data: %v; the members' data is moved aside", failed.Err))
		return ctx.Err()
	}
	if path != "" && isResumed {
		event.Warn(r.via.Sink, "the cluster has served since this restore was begun: what it held until now is in "+path)
	}
	return err
}

// beginJournal records the restore on all control planes, with what the operator has accepted. It must precede the
// first stop.
func (r *Restore) beginJournal(ctx context.Context) error {
	j := &r.journal
	if j.Begun.IsZero() {
		j.Begun = time.Now().UTC().Truncate(time.Second)
	}
	j.ReplacesOriginal, j.Unproven, j.FileSHA256 = r.via.ReplacesOriginal, r.options.Trust, r.source.fileSum
	if err := record.Decide(ctx, r.via, func(s *statedir.State) { s.BeginRestore(j) }); err != nil {
		return err
	}
	return r.saveDeclaration()
}

// prepareStart computes the state of the machines, and sends what that needs. It comes before the stop, to shorten the outage.
func (r *Restore) prepareStart(ctx context.Context, machines []*reach.Machine) error {
	via := r.via
	if via.Certs.SetReadsRetired(r.needsRetiredKeys()) { // until the apply has rewritten the Secrets
		if err := cmp.Or(via.Dir.Save(via.Certs), r.readDesired(ctx)); err != nil {
			return err
		}
	}
	err := via.RunParallelStage("diff", machines, func(m *reach.Machine, _ event.Sink) error {
		return desired.Compare(ctx, r.desired, m)
	})
	if err != nil {
		return err
	}
	return install.SendBlobs(ctx, via, reach.WithChanges(machines))
}

// stopGrace is how long a kubelet may take to let go of static pods whose programs are killed.
const stopGrace = 10 * time.Second

// stopStep returns the step that stops these control planes, and the former machines. All stop before any gets the data:
// no member may serve old data while another has the new. They are killed, since what they still write is replaced anyway.
//
// Load balancers keep running, except on former machines. There the kubelet stops too, which would go on as a node that
// another machine may be by now.
func (r *Restore) stopStep(planes []*reach.Machine) []plan.Step {
	former := answering(r.via.Former)
	return step.OnMachines(r.via, "stop", "etcd, API servers, controllers and schedulers stop", slices.Concat(planes, former),
		func(ctx context.Context, m *reach.Machine, sink event.Sink) error {
			h := node.StopRequest{
				Pods:     []string{layout.APIServer, layout.ControllerManager, layout.Scheduler, "etcd"},
				AsideDir: "restore-" + r.journal.ID, Kill: true, Grace: stopGrace,
			}
			if slices.Contains(former, m) {
				h = node.StopFormer(h.AsideDir)
			}
			return agent.Run(ctx, m.Agent, call.StopStaticPods, h, sink)
		})
}

// start gives machines their state, and waits for the members. It writes nothing to the API, where a restored
// webhook or alarm may refuse that.
func (r *Restore) start(ctx context.Context, machines []*reach.Machine) error {
	for _, m := range r.via.Machines {
		m.Kube = nil // its connections lead to a server that was stopped
	}
	if err := install.Converge(ctx, r.via, machines); err != nil {
		return err
	}
	return r.waitServing(ctx)
}

// waitServing waits for all members. If only a majority serves in time, the apply and doctor see to the others.
func (r *Restore) waitServing(ctx context.Context) error {
	var ready []wait.Condition
	for _, m := range r.members {
		ready = append(ready, m.ReadyConditions()...)
	}
	err := install.WaitStage(ctx, r.via, "control-plane", ready...)
	if err == nil || ctx.Err() != nil {
		return err
	}
	serving := slices.DeleteFunc(slices.Clone(r.members), func(m *reach.Machine) bool { return !m.IsServing(ctx) })
	if !r.journal.HasMajority(reach.Names(serving)) {
		return err
	}
	event.Warn(r.via.Sink, "only a majority serves the restored data: "+err.Error())
	return nil
}

// clean cleans a former machine. It is stopped already, so a failure does not keep the restore from its end.
func clean(ctx context.Context, m *reach.Machine, sink event.Sink) error {
	m.ConnectErr = m.Clean(ctx, false, sink)
	return ctx.Err()
}

// finish ends the restore in the state and in the record, and leaves its aftermath to the next apply.
func (r *Restore) finish(ctx context.Context) error {
	via, j := r.via, r.journal
	log, err := record.Read(ctx, via) // on new machines, only the restored data has the earlier entries
	if err != nil {
		return err
	}
	applied, left := r.nodesAfter()
	r.warnOfUncleaned()
	err = via.Dir.Update(func(s *statedir.State) {
		s.SetNodes(applied, left...)
		s.Applied, s.Members = statedir.AppliedFrom(via.Cluster), r.desired.Members
		s.Served = time.Now().UTC().Truncate(time.Second)
		if change := s.VersionChange(); change.To != via.Cluster.Kubernetes || change.Unfinished() {
			s.SetVersionChange(statedir.VersionChange{})
		}
		s.EndRestore(&j)
		r.finishOnNode(s)
	})
	if err != nil {
		return err
	}
	return log.Add(ctx, node.RestoreCommand, r.history.inputs)
}
