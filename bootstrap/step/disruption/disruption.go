// Package disruption takes a serving machine out of service, and brings it back. Upgrades and other rollouts, takeovers,
// removals, rotations and maintenance all go through it.
package disruption

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/slipway/slipway/bootstrap/etcd/quorum"
	"github.com/slipway/slipway/bootstrap/reach"
	"github.com/slipway/slipway/bootstrap/step/install"
	"github.com/slipway/slipway/bootstrap/step/workload"
	"github.com/slipway/slipway/components"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/base/remedy"
	"github.com/slipway/slipway/internal/base/wait"
	"github.com/slipway/slipway/internal/client/agent"
	"github.com/slipway/slipway/internal/client/kube"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/config/kubeversion"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/node/call"
)

// Parts is a set of programs on one machine.
type Parts uint8

const (
	// Etcd needs a quorum without it, and hands over its leadership.
	Etcd Parts = 1 << iota
	// APIServer needs another one that is ready. A rollout leaves it out, because its change may be the repair of all.
	APIServer
	// Balancer hands over the shared address.
	Balancer
	// Kubelet must renew its Lease afterwards, and its pods must be Ready again.
	Kubelet
)

// Drain says when the pods of a node are evicted.
type Drain int

const (
	// NoDrain leaves them running.
	NoDrain Drain = iota
	// DrainIfReady leaves them on a node that is not Ready: they could not end, and the change may be its repair.
	DrainIfReady
	// DrainAlways fails if they do not end within the cluster's drain_timeout.
	DrainAlways
)

// Disruption is one absence of one machine. [Disruption.Run] does all of it. A machine that leaves the cluster needs only
// [Disruption.Out], and one that outlasts the command also [Disruption.Return], later.
type Disruption struct {
	Via     *reach.Reach
	Machine *reach.Machine
	Stops   Parts
	Absence quorum.Absence
	Drain   Drain
	Batch   []string // the nodes that are drained at the same time; it may lack this one
	Joining []string // control planes that cannot hold the shared address yet

	// Do makes the change, and waits until the programs that it has restarted run.
	Do func(context.Context) error
	// Reverts says that Do converges the machine to parts of its State. The whole State follows if the machine passes
	// its gate. Otherwise it returns to the last one, and the error is a [*NodeError].
	Reverts bool
	// Gate is the health that the machine must have again. If it is nil, Run measures it, unless NoGate is set.
	Gate   *install.HealthGate
	NoGate bool
	// Mark records the absence in the cluster, once the machine may go. The cordon then belongs to that record, and no
	// apply lifts it. Mark is nil for an absence that ends with the command.
	Mark func(context.Context) error
	// Overrule gets the error that the cluster cannot do without the machine. If it returns nil, the machine goes anyway.
	Overrule func(error) error

	cordoned bool
}

// Run takes the machine out, changes it, and brings it back. After an interruption the node stays cordoned, and the next
// rollout lifts that. So does a node that could not be reverted.
func (d *Disruption) Run(ctx context.Context, sink event.Sink) (err error) {
	via, m := d.Via, d.Machine
	if err := d.waitDispensable(ctx, sink); err != nil {
		return err
	}
	if d.Gate == nil && !d.NoGate && m.Node.Role != config.LoadBalancer {
		if d.Gate, err = install.NewHealthGate(ctx, via, m, sink); err != nil {
			return err
		}
	}
	if err := d.vacate(ctx, sink); err != nil {
		return err
	}
	err = d.Do(ctx)
	if err == nil && d.Gate != nil {
		err = reach.Overrule(ctx, via, d.Gate.Pass(ctx, d.gateTimeout(), d.Stops&Kubelet != 0, sink))
	}
	if d.Reverts {
		err = commitOrRevert(ctx, via, m, sink, err)
	}
	failed, isNodeError := errors.AsType[*NodeError](err)
	if ctx.Err() != nil || isNodeError && !failed.Reverted() {
		return errors.Join(err, d.yieldAddress(context.WithoutCancel(ctx), 0))
	}
	return errors.Join(err, d.in(ctx))
}

// gateTimeout is the cluster's gate_timeout if a revert follows, and otherwise the limit of any wait.
func (d *Disruption) gateTimeout() time.Duration {
	if d.Reverts {
		return install.GateTimeout(d.Via)
	}
	return d.Via.WaitTimeout()
}

// Out waits until the cluster can do without the machine, marks it, drains it, and hands its duties over. It is
// idempotent. If it fails, a machine without a mark is back in service.
func (d *Disruption) Out(ctx context.Context, sink event.Sink) error {
	if err := d.waitDispensable(ctx, sink); err != nil {
		return err
	}
	return d.vacate(ctx, sink)
}

// vacate is the part of [Disruption.Out] that changes something.
func (d *Disruption) vacate(ctx context.Context, sink event.Sink) error {
	if err := d.guardDrain(ctx); err != nil {
		return err
	}
	if d.Mark != nil {
		if err := d.Mark(ctx); err != nil {
			return err
		}
	}
	err := d.drain(ctx, sink)
	if err == nil {
		err = d.handOver(ctx, sink)
	}
	if err != nil && d.Mark == nil && d.cordoned {
		return errors.Join(err, d.uncordon(context.WithoutCancel(ctx)))
	}
	return err
}

// in lets the machine hold the shared address again, and uncordons it. An interrupted rollout may have cordoned a worker. A
// control plane may be changed while no API server answers.
func (d *Disruption) in(ctx context.Context) error {
	if err := d.yieldAddress(ctx, 0); err != nil {
		return err
	}
	if d.cordoned || d.Reverts && d.Machine.Node.Role == config.Worker {
		// A webhook that sees Nodes may still be starting on another node.
		return reach.Overrule(ctx, d.Via, d.Via.Retry(ctx, "it is uncordoned", d.uncordon))
	}
	return nil
}

// Return undoes a [Disruption.Out] that had a Mark, apart from the mark itself. The node stays cordoned unless uncordon is set.
func (d *Disruption) Return(ctx context.Context, uncordon bool) error {
	if err := d.yieldAddress(ctx, 0); err != nil || !uncordon {
		return err
	}
	return d.Via.Retry(ctx, "it is uncordoned", func(ctx context.Context) error {
		return d.Via.API().SetUnschedulable(ctx, d.Machine.Node.Name, false)
	})
}

// waitDispensable waits until [Disruption.CheckDispensable] passes.
func (d *Disruption) waitDispensable(ctx context.Context, sink event.Sink) error {
	if d.Stops&(Etcd|APIServer) == 0 && !d.needsOtherBalancer() {
		return nil
	}
	within, cancel := d.Via.WithTimeout(ctx)
	defer cancel()
	err := wait.Wait(within, sink, wait.Condition{Name: "the cluster can do without it", Node: d.Machine.Node.Name, Test: d.CheckDispensable})
	switch {
	case err == nil || ctx.Err() != nil:
		return err
	case d.Overrule != nil:
		return d.Overrule(err)
	}
	return ExplainIndispensable(d.Via, err)
}

// ExplainIndispensable adds the remedy to an error of [Disruption.CheckDispensable], which may be nil.
func ExplainIndispensable(via *reach.Reach, err error) error {
	if err == nil {
		return nil
	}
	return exit.Wrap(err).WithCode(exit.Machine).WithRemedy("repair the others first: `slipway doctor` says how")
}

// CheckDispensable returns nil if other machines can do the work of the parts that stop.
func (d *Disruption) CheckDispensable(ctx context.Context) error {
	if d.Stops&Etcd != 0 {
		if err := quorum.CheckSpare(ctx, d.Via, d.Machine.Node, d.Absence); err != nil {
			return err
		}
	}
	switch {
	case d.Stops&APIServer != 0:
		return d.checkAnyOther(ctx, "no other API server is ready", func(ctx context.Context, m *reach.Machine) error {
			return m.CheckAPIReady(ctx)
		})
	case d.needsOtherBalancer():
		return d.checkAnyOther(ctx, "no other load balancer works", CheckBalancer)
	}
	return nil
}

func (d *Disruption) needsOtherBalancer() bool {
	return d.Machine.Node.Role == config.LoadBalancer && d.Absence == quorum.Downtime
}

// checkAnyOther returns nil if check passes for another machine of the same role, or if the file declares none.
func (d *Disruption) checkAnyOther(ctx context.Context, problem string, check func(context.Context, *reach.Machine) error) error {
	self := d.Machine.Node
	if !slices.ContainsFunc(d.Via.Cluster.Nodes, func(n config.Node) bool { return n.Role == self.Role && n.Name != self.Name }) {
		return nil
	}
	failures := []error{errors.New(problem)}
	for _, other := range d.Via.WithRole(self.Role) {
		if other == d.Machine {
			continue
		}
		err := check(ctx, other)
		if err == nil {
			return nil
		}
		failures = append(failures, exit.OnNode(other.Node.Name, err))
	}
	return errors.Join(failures...)
}

// drains reports whether the node is cordoned, and its pods may be evicted.
func (d *Disruption) drains() bool {
	wasReady := d.Gate == nil || d.Gate.WasReady()
	return d.Drain == DrainAlways || (d.Drain == DrainIfReady && wasReady)
}

// guardDrain refuses a drain that must not begin. The plan has checked that, but pods move, and hours may have passed.
func (d *Disruption) guardDrain(ctx context.Context) error {
	if !d.drains() {
		return nil
	}
	purpose := workload.ForChange
	switch {
	case d.Absence == quorum.Removal:
		purpose = workload.ForRemoval
	case d.Mark != nil:
		purpose = workload.ForMaintenance
	}
	return workload.GuardDrain(ctx, d.Via, purpose, d.Machine.Node.Name, d.Batch)
}

// drain cordons the node and evicts its pods. The cordon also keeps the cloud controller from fencing the machine.
func (d *Disruption) drain(ctx context.Context, sink event.Sink) error {
	if !d.drains() {
		return nil
	}
	name := d.Machine.Node.Name
	var ready bool
	err := d.Via.Retry(ctx, "it is cordoned", func(ctx context.Context) error {
		n, err := d.Via.API().Typed.CoreV1().Nodes().Get(ctx, name, metav1.GetOptions{})
		if apierrors.IsNotFound(err) {
			return nil
		}
		if err != nil {
			return err
		}
		d.cordoned, ready = true, kube.NotReadyReason(n) == ""
		if d.Mark != nil {
			return d.Via.API().SetUnschedulable(ctx, name, true)
		}
		return d.Via.API().Cordon(ctx, name)
	})
	if err != nil || !d.cordoned {
		return err
	}
	if d.Drain == DrainIfReady && !ready {
		event.Warn(sink, "it is not Ready, so pods that are still on it stay there")
		return nil
	}
	return d.whileAlive(ctx, func(ctx context.Context) error { return d.evict(ctx, sink) })
}

// evictAttempts is how often a drain may begin. An eviction whose answer is lost ends it: the client does not repeat that.
const evictAttempts = 3

// webhookPause is the time between two attempts while an admission webhook is down. They do not count among [evictAttempts].
const webhookPause = 3 * time.Second

// evict evicts the node's pods. If that fails early, it begins again. The attempts share one
// drain_timeout, which does not count the wait for a controller manager.
func (d *Disruption) evict(ctx context.Context, sink event.Sink) error {
	left := d.Via.Cluster.Upgrade.DrainTimeout
	for attempt := 1; ; attempt++ {
		if err := d.waitControllerManager(ctx, sink); err != nil {
			return err
		}
		client, began := d.Via.API(), time.Now()
		timeout := max(left.Round(time.Second), time.Second)
		err := d.evictThrough(ctx, client, timeout, sink)
		// A webhook that sees evictions is down while its own pods move.
		for kube.FailedWebhook(err) != "" && timeout-time.Since(began) > 2*webhookPause && wait.Sleep(ctx, webhookPause) == nil {
			err = d.evictThrough(ctx, client, max(timeout-time.Since(began), time.Second), sink)
		}
		if err == nil || ctx.Err() != nil {
			return err
		}
		if left = timeout - time.Since(began); attempt == evictAttempts || left <= 0 {
			return d.explainDrainFailure(ctx, client, err)
		}
		event.Warn(sink, "its drain begins again after this failure: "+err.Error())
	}
}

// controllerStartTime is how long a new leader is given to start its controllers and fill their caches.
const controllerStartTime = 10 * time.Second

// waitControllerManager waits until a controller manager is at work. Without one, evicted pods stay in their Services
// and get no replacement. If an election brings none, it only warns, because the change may be the repair.
func (d *Disruption) waitControllerManager(ctx context.Context, sink event.Sink) error {
	// The Lease of a dead leader must expire, and the others must notice that. A longer Lease is polled less often.
	election := max(2*components.ControllerManagerLease(d.Via.Cluster), time.Minute)
	within, cancel := context.WithTimeout(ctx, election)
	defer cancel()
	check := kube.NewRenewalCheck(metav1.NamespaceSystem, layout.ControllerManager, controllerStartTime)
	err := wait.Wait(within, sink, wait.Condition{
		Name: "a controller manager leads", Node: d.Machine.Node.Name, Test: func(ctx context.Context) error {
			if err := check(ctx, d.Via.API()); !apierrors.IsForbidden(err) { // a kubelet may not read that Lease
				return err
			}
			return nil
		},
	})
	if err != nil && ctx.Err() == nil {
		event.Warn(sink, "Services may still send connections to its evicted pods: "+err.Error())
	}
	return ctx.Err()
}

// explainDrainFailure adds the probable cause and a remedy to the error of a drain that has failed for good.
func (d *Disruption) explainDrainFailure(ctx context.Context, client *kube.Client, err error) error {
	unready := client.CheckNodesReady(ctx, []string{d.Machine.Node.Name})
	if unready != nil && ctx.Err() == nil { // only a kubelet ends pods
		return exit.Errorf(exit.Failed, "%w; %w", err, unready).WithRemedy(remedy.AskDoctor)
	}
	if kube.FailedWebhook(err) != "" || kube.DenyingWebhook(err) != "" { // the operation adds the remedy
		return err
	}
	return exit.Wrap(err).WithRemedy("`slipway kubectl get pdb -A` shows budgets that allow no disruption; " +
		"drain_timeout in the upgrade block allows more time. Then run this again")
}

func (d *Disruption) evictThrough(ctx context.Context, client *kube.Client, timeout time.Duration, sink event.Sink) error {
	m := d.Machine
	leavesAsControlPlane := d.Absence == quorum.Removal && m.Node.Role == config.ControlPlane
	return client.Drain(ctx, m.Node.Name, kube.DrainOptions{
		Timeout:      timeout,
		Disconnected: leavesAsControlPlane && m.CheckAPIReady(ctx) != nil, // an interrupted run has stopped its API server
		Progress: func(text string) {
			sink.Emit(event.Event{Kind: event.Waiting, Minor: true, Subject: "drain", Message: text})
		},
	})
}

// uncordon lifts a cordon that Slipway has set, and no other.
func (d *Disruption) uncordon(ctx context.Context) error {
	client := d.Via.API()
	return client.Uncordon(ctx, d.Machine.Node.Name)
}

// takeOverTimeout is how long another machine may take to answer at the shared address.
const takeOverTimeout = 15 * time.Second

// handOver moves etcd's leadership and the shared address away. Both also move when their programs stop, so a failure is
// a warning. Before a downtime, however, the endpoint must answer without the machine.
func (d *Disruption) handOver(ctx context.Context, sink event.Sink) error {
	if d.Machine.Host == nil {
		return nil
	}
	if d.Stops&Etcd != 0 {
		if err := moveLeader(ctx, d.Machine); err != nil {
			event.Warn(sink, "etcd may have to elect a leader: "+err.Error())
		}
	}
	if d.Stops&Balancer == 0 || !d.sharesAddress() {
		return nil
	}
	err := d.yieldAddress(ctx, reach.YieldDuration)
	if d.Absence != quorum.Downtime {
		if err != nil {
			event.Warn(sink, err.Error())
		}
		return nil
	}
	if err == nil {
		within, cancel := context.WithTimeout(ctx, takeOverTimeout)
		defer cancel()
		err = wait.Wait(within, sink, *d.Via.EndpointCondition())
	}
	if err != nil {
		return errors.Join(err, d.yieldAddress(context.WithoutCancel(ctx), 0))
	}
	return nil
}

// moveLeader does nothing if m's member is unhealthy, or does not lead.
func moveLeader(ctx context.Context, m *reach.Machine) error {
	if m.CheckEtcdHealthy(ctx) != nil {
		return nil
	}
	client, err := m.Etcd()
	if err != nil {
		return err
	}
	return errors.Join(client.MoveLeader(ctx), client.Close())
}

// sharesAddress reports whether the machine and another can hold the shared address. One that leaves is no longer declared,
// and could hold it if the others of its role do.
func (d *Disruption) sharesAddress() bool {
	self := d.Machine.Node
	var holds, hasOthers bool
	for _, n := range d.Via.Cluster.LoadBalancers() {
		holds = holds || n.Name == self.Name || d.Absence == quorum.Removal && n.Role == self.Role
		hasOthers = hasOthers || n.Name != self.Name && !slices.Contains(d.Joining, n.Name)
	}
	return holds && hasOthers
}

// yieldAddress makes the machine give up the shared address for the given time. 0 ends that.
func (d *Disruption) yieldAddress(ctx context.Context, long time.Duration) error {
	if d.Machine.Host == nil || !d.sharesAddress() {
		return nil
	}
	return agent.Do(ctx, d.Machine.Agent, call.YieldAddress,
		node.YieldRequest{File: components.YieldFile, Address: d.Via.Cluster.Endpoint.Addr(), For: long})
}

// CheckBalancer returns nil if HAProxy listens on m, and keepalived runs there.
func CheckBalancer(ctx context.Context, m *reach.Machine) error {
	conn, err := m.Host.Dial(ctx, "tcp", layout.Loopback(layout.HAProxyHealthPort))
	if err != nil {
		return fmt.Errorf("HAProxy does not answer: %w", err)
	}
	if err := conn.Close(); err != nil {
		return err
	}
	facts, err := agent.Ask(ctx, m.Agent, call.GatherFacts, node.FactsRequest{Programs: []string{"keepalived"}})
	if err == nil && len(facts.Running) == 0 {
		return errors.New("keepalived does not run")
	}
	return err
}

// NodeError is the error about a node that failed during its change, and that Slipway has tried to revert.
type NodeError struct {
	name      string
	err       error
	RevertErr error // why the revert failed; nil if it succeeded
	remedies  remedy.Table
}

func (e *NodeError) Error() string {
	if e.RevertErr != nil {
		return fmt.Sprintf("%s: %v; and it could not be put back: %v", e.name, e.err, e.RevertErr)
	}
	return fmt.Sprintf("%s: %v; it was put back to what it ran before, and the others are as they were", e.name, e.err)
}

// ExitCode returns [exit.Reverted] if the node was reverted, and otherwise 0.
func (e *NodeError) ExitCode() int {
	if e.Reverted() {
		return exit.Reverted
	}
	return 0
}

// Reverted reports whether the node was reverted successfully.
func (e *NodeError) Reverted() bool { return e.RevertErr == nil }

// Node returns the name of the node.
func (e *NodeError) Node() string { return e.name }

func (e *NodeError) Unwrap() []error { return []error{e.err, e.RevertErr} }

// Remedy returns what the user should do next.
func (e *NodeError) Remedy() string {
	if e.Reverted() {
		return e.remedies.Reverted()
	}
	return e.remedies.NotReverted()
}

// commitOrRevert converges m to its complete state if err is nil, and otherwise reverts m. After an interruption it
// only returns err, and the next run decides.
func commitOrRevert(ctx context.Context, via *reach.Reach, m *reach.Machine, sink event.Sink, err error) error {
	switch {
	case err == nil:
		return m.Converge(ctx, m.State, sink)
	case ctx.Err() != nil:
		return err
	}
	return revert(ctx, via, m, sink, err)
}

// revert returns m to its last complete state. The result is always a [*NodeError] that wraps why.
func revert(ctx context.Context, via *reach.Reach, m *reach.Machine, sink event.Sink, why error) error {
	if err := guardEtcdFormat(ctx, m); err != nil {
		return &NodeError{m.Node.Name, why, err, via.Remedies()}
	}
	sink.Emit(event.Event{Kind: event.Warning, Message: "it did not come through, and is put back: " + why.Error()})
	back := agent.Run(ctx, m.Agent, call.Revert, call.None{}, sink)
	if back == nil && m.Node.Role != config.Worker {
		back = install.WaitReverted(ctx, via, m, sink)
	}
	return &NodeError{m.Node.Name, why, back, via.Remedies()}
}

// guardEtcdFormat returns an error if the former etcd of m could not start any more. When the last member has a new minor
// version, all convert their data.
func guardEtcdFormat(ctx context.Context, m *reach.Machine) error {
	if m.Node.Role != config.ControlPlane {
		return nil
	}
	member, _ := m.EtcdStatus(ctx)  // one that has not started has converted nothing
	last, _ := m.ReadLastState(ctx) // the revert reports that
	if former := components.EtcdVersion(components.EtcdManifestIn(last)); kubeversion.Older(former, member.Storage) {
		return fmt.Errorf("etcd %s cannot read its data any more", former)
	}
	return nil
}
