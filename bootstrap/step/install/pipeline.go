package install

import (
	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/exit"
)

// stage is a parallel stage that runs in the background. A machine can go on to the next stage before the others do.
type stage struct {
	outcomes map[*fleet.Machine]*outcome
	whole    outcome
}

// outcome is an error that is set before done is closed.
type outcome struct {
	done chan struct{}
	err  error
}

// startStage starts [fleet.Fleet.RunParallelStage]. Each machine first waits for its own part of the stage before, which
// may be nil. If it has failed there, it fails here with the same error.
func startStage(
	f *fleet.Fleet, name string, machines []*fleet.Machine, before *stage, do func(*fleet.Machine, event.Sink) error,
) *stage {
	s := &stage{outcomes: map[*fleet.Machine]*outcome{}, whole: outcome{done: make(chan struct{})}}
	for _, m := range machines {
		s.outcomes[m] = &outcome{done: make(chan struct{})}
	}
	go func() {
		defer exit.OnPanic()
		defer close(s.whole.done)
		s.whole.err = f.RunParallelStage(name, machines, func(m *fleet.Machine, sink event.Sink) error {
			own := s.outcomes[m]
			defer close(own.done)
			if own.err = before.waitFor(m); own.err == nil && !m.Skipped() {
				own.err = do(m, sink)
			}
			return own.err
		})
	}()
	return s
}

// waitFor waits for the part of one machine. A machine that is skipped may have none.
func (s *stage) waitFor(m *fleet.Machine) error {
	if s == nil {
		return nil
	}
	own := s.outcomes[m]
	select {
	case <-own.done:
	case <-s.whole.done:
	}
	return own.err
}

// wait waits for all machines, and returns their errors.
func (s *stage) wait() error {
	<-s.whole.done
	return s.whole.err
}
