package upgrade

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/slipway/slipway/bootstrap/local"
	"github.com/slipway/slipway/bootstrap/operation"
	"github.com/slipway/slipway/bootstrap/reach"
	"github.com/slipway/slipway/bootstrap/state/desired"
	"github.com/slipway/slipway/bootstrap/state/keys"
	"github.com/slipway/slipway/bootstrap/state/lock"
	"github.com/slipway/slipway/bootstrap/step"
	"github.com/slipway/slipway/bootstrap/step/install"
	"github.com/slipway/slipway/bootstrap/step/membership"
	"github.com/slipway/slipway/bootstrap/step/rollout"
	"github.com/slipway/slipway/bootstrap/step/workload"
	"github.com/slipway/slipway/components"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/base/wait"
	"github.com/slipway/slipway/internal/client/kube"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/config/kubeversion"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/plan"
)

// An upgrade and an extension of the CAs change this machine in the same way: as the rollout of an apply does.

// self returns the machine that the command runs on.
func (u *Upgrade) self() *reach.Machine { return u.via.Machines[0] }

func (u *Upgrade) isWorker() bool { return u.self().Node.Role == config.Worker }

func (u *Upgrade) rollout() *rollout.Rollout {
	return &rollout.Rollout{Via: u.via, Change: u.change, Nodes: u.nodes, Etcd: u.etcd, Rehearsal: u.rehearsal}
}

// compare opens the bundle, checks this machine, computes its changes, and tells p how to lock.
func (u *Upgrade) compare(ctx context.Context, p *operation.Plan) (err error) {
	via, m, self := u.via, u.self(), u.via.Machines[:1]
	if err := via.OpenBundle(); err != nil {
		return err
	}
	if err := via.RunParallelStage("facts", self, func(*reach.Machine, event.Sink) error { return m.GatherFacts(ctx) }); err != nil {
		return err
	}
	if err := lock.GuardFacts(via, false); err != nil {
		return err
	}
	if m.Facts.Cluster != via.Certs.ClusterID() {
		return exit.Unfit(m.Node.Name,
			"this machine is no longer what it was made: its inventory does not know the cluster",
			"`slipway reset`, then join it again")
	}
	if p.Warnings, err = desired.Preflight(via, self); err != nil {
		return err
	}
	if u.desired, err = desired.Read(ctx, via, membership.Entries{}); err != nil {
		return err
	}
	if u.desired.Joined = u.isWorker(); !u.desired.Joined {
		if err := prepareControlPlane(ctx, via, u.desired, m); err != nil {
			return err
		}
	}
	err = via.RunParallelStage("diff", self, func(*reach.Machine, event.Sink) error {
		if err := desired.Compare(ctx, u.desired, m); err != nil {
			return err
		}
		// Until the whole cluster is upgraded, pods need the old images to start again after a reboot.
		return cmp.Or(m.Diff(ctx, m.State.SparingImages(m.Changes)), rollout.CheckEviction(self))
	})
	if err != nil {
		return err
	}
	if u.changes = m.Changes; u.down == nil {
		if own, err := via.API().Typed.CoreV1().Nodes().Get(ctx, m.Node.Name, metav1.GetOptions{}); err == nil { // it may not have registered
			u.nodes.All = []corev1.Node{*own}
		}
	}
	p.Warnings = append(p.Warnings, u.rollout().ContainerdWarnings()...)
	p.Warnings = append(p.Warnings, u.rollout().OutageWarnings(self, len(via.Cluster.ControlPlanes()))...)
	p.Peers, p.Begin = u.peers, u.begin
	return u.compareEtcd(ctx)
}

// compareEtcd finds out whether this machine's member gets the next minor version of etcd. A downgrade needs all members at once.
func (u *Upgrade) compareEtcd(ctx context.Context) (err error) {
	if u.isWorker() {
		return nil
	}
	if has := u.via.EtcdVersion(); u.declared != nil && u.declared.Etcd != "" && !kubeversion.SameMinor(has, u.declared.Etcd) {
		return exit.Errorf(exit.Input, "the upgrade has begun with etcd %s, and this bundle has %s", u.declared.Etcd, has).
			WithRemedy("copy the bundle from " + u.declared.By)
	}
	roll := u.rollout()
	if u.etcd, err = roll.FindEtcdChange(ctx); err != nil || u.etcd == nil {
		return err
	}
	if u.etcd.GoesBack() {
		return exit.Errorf(exit.Input, "this machine runs etcd %s, and the bundle has %s", u.etcd.From, u.etcd.To).
			WithRemedy("use a newer bundle. For a downgrade, write a cluster file with `slipway export`, and run `slipway apply`")
	}
	idle, err := roll.FindIdle(ctx, u.via.Machines[:1], u.down != nil)
	if err != nil {
		return err
	}
	return u.etcd.Postpone(ctx, idle)
}

// prepareControlPlane issues the certificates that m lacks, and adds to in the entry that its etcd member has started
// with. Control planes that joined later are no reason to restart the member.
func prepareControlPlane(ctx context.Context, via *reach.Reach, in *components.Input, m *reach.Machine) error {
	was, found, err := membership.ReadEntry(ctx, via, m)
	if err != nil {
		return err
	}
	if !found { // an interrupted run has stopped etcd
		maps.Copy(in.Members, via.Dir.State().Members)
	}
	if found && was != in.EtcdEntry(m.Node) {
		in.Members[m.Node.Name] = was
	}
	if err := keys.KeepDeployed(ctx, via); err != nil {
		return err
	}
	return local.EnsureNodeCerts(via, m.Node)
}

// peers returns the API servers that keep the lock. A single control plane takes no lock: its own API server is about to
// stop, and the declared version keeps others from joining. A machine without changes takes the lock if it can, which
// releases one that an interrupted upgrade left.
func (u *Upgrade) peers(ctx context.Context) (*kube.Client, error) {
	via := u.via
	if len(via.Cluster.ControlPlanes()) == 1 {
		return nil, nil
	}
	peers, err := via.PlanesAPI(ctx, lock.OtherControlPlanes(via, via.LocalNode))
	if err != nil && len(u.changes) > 0 {
		return nil, err
	}
	return peers, nil
}

// begin runs on a control plane that has the lock. It saves in the state directory what an interruption could lose.
func (u *Upgrade) begin(context.Context) error {
	via := u.via
	if err := via.Dir.Save(via.Certs); err != nil {
		return err
	}
	if err := membership.SaveEntries(via.Dir, u.desired.Members); err != nil || u.change == nil || u.leads {
		return err // the leader has saved the change with its snapshot
	}
	return u.rollout().SaveChange()
}

// payloadSteps returns the steps that send the new version's programs and images to this machine. They restart nothing.
func payloadSteps(via *reach.Reach) []plan.Step {
	return step.Unlocked(slices.Concat(install.SendStep(via, via.Machines[:1]), install.ImagesStep(via, via.Machines[:1])))
}

// machineSteps returns the steps in which the named command changes this machine. They end when the next machine may
// follow. One that fails its health gate is reverted.
func (u *Upgrade) machineSteps(command string) []plan.Step {
	via, m := u.via, u.self()
	if u.isWorker() { // a kubelet may not take the lock
		return step.Unlocked(step.New("workers", "here: "+command+": "+node.DescribeRestarts(m.Changes), u.changeWorker, m.Node.Name))
	}
	describe := func(m *reach.Machine) string { return "here: " + command + ": " + node.DescribeRestarts(m.Changes) }
	return slices.Concat(
		u.rollout().ControlPlaneSteps(reach.WithChanges(via.Machines), nil, describe),
		u.rollout().EtcdSteps(),
		step.Stage(via, "ready", "this machine and the endpoint are waited for", u.waitReady, m.Node.Name),
	)
}

// waitReady waits for this control plane, which an interrupted run may have changed, and looks at its workloads.
func (u *Upgrade) waitReady(ctx context.Context, sink event.Sink) error {
	ctx, cancel := u.via.WithTimeout(ctx)
	defer cancel()
	all := u.self().ReadyConditions()
	if e := u.via.EndpointCondition(); e != nil {
		all = append(all, *e)
	}
	if err := wait.Wait(ctx, sink, all...); err != nil {
		return err
	}
	return workload.Finish(ctx, u.via)
}

// changeWorker rolls this worker within the gate for workloads that its kubelet's rights allow.
func (u *Upgrade) changeWorker(ctx context.Context) error {
	via, m := u.via, u.self()
	if len(m.Changes) == 0 { // an interrupted run may have left it cordoned
		return via.API().Uncordon(ctx, m.Node.Name)
	}
	gate, err := workload.NewSelfGate(ctx, via)
	if err != nil {
		return err
	}
	err = via.RunParallelStage("workers", via.Machines, func(m *reach.Machine, sink event.Sink) error {
		return u.rollout().Roll(ctx, m, sink)
	})
	if err != nil {
		return err
	}
	if cordoned, err := isCordoned(ctx, via, m.Node.Name); err != nil || cordoned { // its pods cannot come back yet
		return err
	}
	return gate.Pass(ctx, via.Sink)
}

func isCordoned(ctx context.Context, via *reach.Reach, name string) (bool, error) {
	live, err := via.API().Typed.CoreV1().Nodes().Get(ctx, name, metav1.GetOptions{})
	if err != nil {
		return false, fmt.Errorf("read this machine's Node: %w", err)
	}
	return live.Spec.Unschedulable, nil
}

// assessDrain adds to p what the drain of this machine does to the user's workloads, if the steps of p have one.
func (u *Upgrade) assessDrain(ctx context.Context, p *operation.Plan) error {
	if u.down != nil {
		return nil
	}
	harm, err := u.rollout().Drains(p.Steps).Assess(ctx)
	p.Risks, p.Warnings = append(p.Risks, harm.Risks...), append(p.Warnings, harm.Delays...)
	return err
}
