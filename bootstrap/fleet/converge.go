package fleet

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"sync"
	"time"

	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/client-go/util/retry"

	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/client/host"
	"github.com/slipway/slipway/internal/node"
)

// hostTrials records which settings of host blocks have been tried in this run. Any of them could lock Slipway out.
type hostTrials struct {
	once    sync.Once
	turn    chan struct{} // full during a trial; guards the fields below
	passed  []node.Resource
	lockout string // the node on which a trial has failed, or ""
}

// awaitTurn waits until no other trial runs. The caller must call end.
func (t *hostTrials) awaitTurn() (end func()) {
	t.once.Do(func() { t.turn = make(chan struct{}, 1) })
	t.turn <- struct{}{}
	return func() { <-t.turn }
}

func (t *hostTrials) hasPassed(r node.Resource) bool {
	return slices.ContainsFunc(t.passed, func(passed node.Resource) bool { return reflect.DeepEqual(r, passed) })
}

// Converge changes the machine to match s. It may be called for several machines at once.
//
// A change from a host block goes to one machine first, and the others wait. If that machine then refuses a new login,
// the call tries to give it its former settings through the open connection, and fails. No other machine then gets an
// untried setting.
func (m *Machine) Converge(ctx context.Context, s node.State, sink event.Sink) error {
	if changed := m.hostChanges(s); len(changed) > 0 && !m.Agent.IsLocal {
		if err := m.tryHostChanges(ctx, s, changed, sink); err != nil {
			return err
		}
	}
	return m.Agent.Converge(ctx, s, sink)
}

// hostChanges returns the resources of s that come from host blocks, and that the machine lacked when it was compared.
func (m *Machine) hostChanges(s node.State) (changed []node.Resource) {
	for _, r := range s.Resources {
		if r.IsHost() && slices.ContainsFunc(m.Changes, func(c node.Change) bool { return c.ID == r.ID() }) {
			changed = append(changed, r)
		}
	}
	return changed
}

// tryHostChanges converges the machine to s and logs in again, unless all of changed have passed such a trial.
func (m *Machine) tryHostChanges(ctx context.Context, s node.State, changed []node.Resource, sink event.Sink) error {
	trials := &m.fleet.hostTrials
	defer trials.awaitTurn()()
	untried := slices.DeleteFunc(changed, trials.hasPassed)
	switch {
	case len(untried) == 0:
		return nil
	case trials.lockout != "":
		return exit.New(exit.Machine, "it was left alone, because a change of host blocks has failed on "+trials.lockout, "")
	}
	trial := s
	trial.Partial = true // the machine's last complete state keeps the former settings
	failed := m.Agent.Converge(ctx, trial, sink)
	refused := m.checkLogin(ctx)
	switch {
	case ctx.Err() != nil:
		return context.Cause(ctx)
	case refused != nil:
		trials.lockout = m.Node.Name
		return m.undoHostChanges(ctx, s, untried, errors.Join(refused, failed), sink)
	case failed == nil:
		trials.passed = append(trials.passed, untried...)
	}
	return failed
}

// checkLogin runs a command as root through a new connection to the machine. It tries three times.
func (m *Machine) checkLogin(ctx context.Context) error {
	again := func(error) bool { return ctx.Err() == nil }
	return retry.OnError(wait.Backoff{Steps: 3, Duration: time.Second}, again, func() error {
		ctx, cancel := m.fleet.WithTimeout(ctx)
		defer cancel()
		h, err := m.fleet.Dial(ctx, m.Node)
		if err != nil {
			return err
		}
		defer h.Close()
		return h.Run(ctx, host.Command{Args: []string{"true"}, Root: true})
	})
}

// undoHostChanges gives the machine its former host settings if it can, and returns the error of the failed trial. That
// error does not wrap why: the machine must not be skipped as one that is merely silent.
func (m *Machine) undoHostChanges(ctx context.Context, s node.State, suspects []node.Resource, why error, sink event.Sink) error {
	var names []string
	for _, r := range suspects {
		names = append(names, string(r.ID()))
	}
	problem := fmt.Sprintf("no new login was possible after host blocks had changed %s: %v", strings.Join(names, ", "), why)
	former := s.WithFormerHost()
	if m.Facts.Cluster == "" && !m.FromKubeadm { // only a complete state deletes, and a new machine has nothing to lose
		former.Partial = false
	}
	err := m.Agent.Converge(ctx, former, sink)
	if err == nil {
		err = m.checkLogin(ctx)
	}
	const correct = "correct the host blocks, and run this again"
	if err != nil {
		return exit.New(exit.Machine, fmt.Sprintf("%s. The former settings did not help: %v", problem, err),
			"if "+m.Node.Name+" still refuses logins, undo these settings at its console. Then "+correct)
	}
	return exit.New(exit.Machine, problem+". It has its former settings again", correct)
}
