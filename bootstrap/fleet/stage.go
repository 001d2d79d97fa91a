package fleet

import (
	"slices"

	"github.com/slipway/slipway/internal/base/event"
)

// RunStage calls do, and reports its beginning and its end as events of the named stage.
func (f *Fleet) RunStage(name string, do func(event.Sink) error) error {
	if f.operation != nil {
		f.operation.step.Store(&name)
	}
	return report(event.On(f.Sink, "", name), do)
}

// RunParallelStage calls do for all machines in parallel, as one stage. It leaves out skipped machines, and does nothing if
// none is left. After [Fleet.SkipSilentWorkers], a worker that stops answering is skipped and causes no error.
func (f *Fleet) RunParallelStage(name string, machines []*Machine, do func(*Machine, event.Sink) error) error {
	return f.runParallelStage(name, machines, true, do)
}

// RunParallelStageStrict is like [Fleet.RunParallelStage], but a worker that stops answering is an error.
func (f *Fleet) RunParallelStageStrict(name string, machines []*Machine, do func(*Machine, event.Sink) error) error {
	return f.runParallelStage(name, machines, false, do)
}

func (f *Fleet) runParallelStage(name string, machines []*Machine, maySkip bool, do func(*Machine, event.Sink) error) error {
	if machines = slices.DeleteFunc(slices.Clone(machines), (*Machine).Skipped); len(machines) == 0 {
		return nil
	}
	return f.RunStage(name, func(sink event.Sink) error {
		return ForEach(machines, func(m *Machine) error {
			err := report(event.On(sink, m.Node.Name, name), func(own event.Sink) error { return do(m, own) })
			if maySkip && m.skipIfSilent(err) {
				return nil
			}
			return err
		})
	})
}

// report calls do between the events Started and either Done or Failed.
func report(sink event.Sink, do func(event.Sink) error) error {
	sink.Emit(event.Event{Kind: event.Started})
	if err := do(sink); err != nil {
		sink.Emit(event.Event{Kind: event.Failed, Message: err.Error()})
		return err
	}
	sink.Emit(event.Event{Kind: event.Done})
	return nil
}

// Warn emits text as a warning event.
func Warn(sink event.Sink, text string) { sink.Emit(event.Event{Kind: event.Warning, Message: text}) }
