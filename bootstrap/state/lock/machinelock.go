package lock

import (
	"context"
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"slices"
	"sync"
	"time"

	kubewait "k8s.io/apimachinery/pkg/util/wait"

	"github.com/slipway/slipway/bootstrap/reach"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/base/sanitize"
	"github.com/slipway/slipway/internal/base/wait"
	"github.com/slipway/slipway/internal/client/agent"
	"github.com/slipway/slipway/internal/client/host"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/node/call"
)

// connectedControlPlanes returns the declared and former control planes on which this command can run requests.
func connectedControlPlanes(via *reach.Reach) []*reach.Machine {
	return slices.DeleteFunc(via.AllControlPlanes(), func(m *reach.Machine) bool { return !m.IsLoggedIn() })
}

// claimedControlPlanes returns the connected control planes that store this operator's operation.
func claimedControlPlanes(via *reach.Reach) []*reach.Machine {
	return slices.DeleteFunc(connectedControlPlanes(via), func(m *reach.Machine) bool { return !via.Operation().IsOn(m) })
}

// GuardMachineLock reads the operation that the control planes store, and returns [ErrHeld] if it is another operator's. It
// takes the lock over instead once that operation has timed out, if it is among [reach.Operation.Succeeds] or via.BreakLock
// is set. Only a command that locks a thief out does not wait for that.
func GuardMachineLock(ctx context.Context, via *reach.Reach) error {
	self, planes := Operator(via), connectedControlPlanes(via)
	found := make([]*node.Operation, len(planes))
	err := reach.ForEach(planes, func(m *reach.Machine) error {
		files, err := reach.ReadFiles(ctx, m, []string{node.OperationFile})
		if text := files[node.OperationFile]; err == nil && json.Valid(text) { // a damaged file locks nobody out
			o, err := node.ParseOperation(text)
			if err != nil {
				return err
			}
			if own := via.Operation(); own != nil && o.Operator == self {
				own.NoteOn(m)
			}
			found[slices.Index(planes, m)] = o
		}
		return err
	})
	if err != nil {
		return err
	}
	for _, o := range found {
		switch {
		case o == nil:
		case o.Operator == self:
			if via.Operation() != nil && (o.Command == apply || o.Command == destroy) {
				via.Operation().Unfinished = true
			}
		case !via.BreakLock && via.Operation() != nil && slices.Contains(via.Operation().Succeeds, o.Command):
			return takeOver(ctx, via, *o)
		case !via.BreakLock:
			return UnfinishedError(*o)
		default:
			return breakLock(ctx, via, *o)
		}
	}
	return nil
}

// breakLock takes the place of another operator's operation, whatever its command. It fails if that one still runs,
// unless this command locks a thief out.
func breakLock(ctx context.Context, via *reach.Reach, other node.Operation) error {
	if via.Operation() == nil {
		return nil
	}
	err := takeOver(ctx, via, other)
	if errors.Is(err, ErrHeld) {
		return runningError(other)
	}
	if err != nil {
		return err
	}
	event.Warn(via.Sink, "this run takes the place of "+sanitize.Line(other.String()))
	via.Operation().Unfinished = true
	if via.LocksOut { // the other command may still run, and sees this one's note at its next renewal
		return wait.Sleep(ctx, renewInterval+noticeTime)
	}
	return nil
}

// GuardInterrupted returns [ErrHeld] if other, which this machine stores, still runs. It waits for up to
// [node.OperationTimeout] to find that out, and changes nothing.
func GuardInterrupted(ctx context.Context, via *reach.Reach, other node.Operation) error {
	var first time.Time
	for end := time.Now().Add(node.OperationTimeout); time.Now().Before(end); {
		info, err := os.Stat(via.Local.Path(node.OperationFile))
		switch {
		case errors.Is(err, fs.ErrNotExist):
			return nil
		case err != nil:
			return err
		case node.OperationTimedOut(info.ModTime()):
			return nil
		case !first.IsZero() && !info.ModTime().Equal(first):
			return runningError(other)
		}
		first = info.ModTime()
		if err := awaitRenewal(ctx, via, other); err != nil {
			return err
		}
	}
	return nil
}

// runningError returns the [ErrHeld] for an operation that cannot be given up, because its operator renews it.
func runningError(o node.Operation) error {
	return heldError(sanitize.Line(o.String())+" is at work, and only an interrupted operation can be given up",
		"run this again when that has ended, or its operator has stopped it. If it hangs and nobody can stop it, "+
			"first run `"+takeClaimAway+"` as root on each control plane")
}

// LockMachines stores this command's operation on the connected control planes, so that the lock holds while the API
// is down. The error is [ErrHeld] if one of them stores another operator's. It does nothing outside [WithCluster].
func LockMachines(ctx context.Context, via *reach.Reach) error {
	if via.Operation() == nil {
		return nil
	}
	claim := node.ClaimRequest{Operation: via.Operation().Current(), Succeeds: via.Operation().Succeeds,
		Break: via.BreakLock, Force: via.BreakLock && via.LocksOut}
	err := reach.ForEach(connectedControlPlanes(via), func(m *reach.Machine) error {
		claim := claim
		claim.Operation.Claimed = via.Operation().IsOn(m)
		claimed, err := agent.Ask(ctx, m.Agent, call.ClaimOperation, claim)
		if claimed.Granted {
			via.Operation().NoteOn(m)
		}
		if claimed.Other != nil {
			err = UnfinishedError(*claimed.Other)
		}
		if claim.Operation.Command == destroy && host.IsDiskFull(err) { // it makes room, and no other command could lock the machine
			return nil
		}
		return err
	})
	if err != nil {
		return errors.Join(err, unlockMachines(context.WithoutCancel(ctx), via, false))
	}
	if !via.Operation().OnMachines.Swap(true) {
		renewOnMachines(ctx, via)
	}
	via.Operation().Unfinished = via.Operation().Unfinished || via.Operation().Command == destroy
	return nil
}

// These commands may leave no trace in the state. Then only the operation on the control planes shows that they are unfinished.
const apply, destroy = node.ApplyCommand, "destroy"

// unlockMachines removes this command's operation from the control planes, unless its work is unfinished.
// done says whether the command has succeeded.
func unlockMachines(ctx context.Context, via *reach.Reach, done bool) error {
	o := via.Operation()
	repaired := done && slices.Contains(o.Succeeds, apply) && o.Command != destroy
	if via.Dir.State().Unfinished.ReplacesData() || o.Unfinished && !repaired {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, 30*time.Second)
	defer cancel()
	return reach.ForEach(claimedControlPlanes(via), func(m *reach.Machine) error {
		o.NoteOff(m)
		return agent.Do(ctx, m.Agent, call.ReleaseOperation, via.Operation().Operation)
	})
}

// GuardFacts returns [ErrHeld] if the facts of a control plane show another operator's operation, unless via.BreakLock is
// set. It only warns if dryRun is set, or if that operation is an apply or among succeeds. Call it before judging the
// cluster's health, since the other operator may have stopped parts of it.
func GuardFacts(via *reach.Reach, dryRun bool, succeeds ...string) error {
	o := OtherOperation(via)
	if o == nil || via.BreakLock {
		return nil
	}
	held := UnfinishedError(*o)
	if dryRun || o.Command == apply || slices.Contains(succeeds, o.Command) { // taking the lock shows whether it still runs
		event.Warn(via.Sink, held.Error())
		return nil
	}
	return held
}

// OtherOperation returns another operator's operation from the facts of the control planes, or nil if there is none.
func OtherOperation(via *reach.Reach) *node.Operation {
	for _, m := range via.ControlPlanes() {
		if o := m.Facts.Operation; o != nil && o.Operator != Operator(via) {
			return o
		}
	}
	return nil
}

// While no API server answers, the note on the control planes serves as the Lease. Its operator renews it,
// and an operation that succeeds it may take it over after node.OperationTimeout.

// renewInterval is how often the note is renewed, and how often another operator tries to take it over.
const renewInterval = node.OperationTimeout / 6

// renewOnMachines renews the note on each claimed control plane until ctx ends. If one has another operator's note
// instead, it stops the operation. A thief may be root on that one, so an operation that locks a thief out goes on while
// any control plane has shown its note within [node.OperationTimeout].
func renewOnMachines(ctx context.Context, via *reach.Reach) {
	own, locksOut, planes := via.Operation(), via.LocksOut, claimedControlPlanes(via)
	held := &claims{seen: map[*reach.Machine]time.Time{}}
	for _, m := range planes {
		held.confirm(m)
	}
	for _, m := range planes {
		h := m.Host
		go func() {
			defer exit.OnPanic()
			kubewait.UntilWithContext(ctx, func(ctx context.Context) {
				switch stored := renew(ctx, h, own.Operator); {
				case stored == nil:
				case stored.Operator == own.Operator:
					held.confirm(m)
				default:
					held.lose(m)
					if !locksOut || !held.anyLeft() {
						own.Stop(heldError("another operator has taken the cluster over: "+sanitize.Line(stored.String()),
							"see how it stands with `slipway status`, and begin anew"))
					}
				}
			}, renewInterval)
		}()
	}
}

// claims records when each control plane last had this operator's note. It is safe for concurrent use.
type claims struct {
	mu   sync.Mutex
	seen map[*reach.Machine]time.Time
}

func (c *claims) confirm(m *reach.Machine) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.seen[m] = time.Now()
}

func (c *claims) lose(m *reach.Machine) {
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.seen, m)
}

// anyLeft reports whether a claim was confirmed within [node.OperationTimeout], and has not been lost since.
func (c *claims) anyLeft() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, at := range c.seen {
		if time.Since(at) < node.OperationTimeout {
			return true
		}
	}
	return false
}

// renew touches the note on h if it is the operator's. It returns the note, or nil if that cannot be read.
// Failures are ignored: another operator may then take over, and the machine refuses this run's next change.
func renew(ctx context.Context, h host.Host, operator string) *node.Operation {
	var text host.LimitedBuffer
	if h.Run(ctx, host.Command{Args: []string{"cat", node.OperationFile}, Stdout: &text, Root: true}) != nil {
		return nil
	}
	stored, err := node.ParseOperation(text.Bytes())
	if err != nil {
		return nil
	}
	if stored.Operator == operator {
		_ = h.Run(ctx, host.Command{Args: []string{"touch", "-c", node.OperationFile}, Root: true})
	}
	return stored
}

// takeOver waits until another operator's note has timed out, and replaces it. It fails if the note is renewed.
func takeOver(ctx context.Context, via *reach.Reach, other node.Operation) error {
	for end := time.Now().Add(node.OperationTimeout + renewInterval); ; {
		err := LockMachines(ctx, via)
		if err == nil && (other.Command == apply || other.Command == destroy) {
			via.Operation().Unfinished = true
		}
		if !errors.Is(err, ErrHeld) || time.Now().After(end) {
			return err
		}
		if err := awaitRenewal(ctx, via, other); err != nil {
			return err
		}
	}
}

// awaitRenewal reports that this command waits for other, and returns when its next renewal is due.
func awaitRenewal(ctx context.Context, via *reach.Reach, other node.Operation) error {
	via.Sink.Emit(event.Event{Kind: event.Waiting, Stage: "turn", Subject: "turn",
		Message: sanitize.Line(other.String()) + " is running, or was interrupted less than a minute ago"})
	return wait.Sleep(ctx, renewInterval)
}
