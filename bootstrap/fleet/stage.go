package fleet

import (
	"slices"
	"time"

	"github.com/slipway/slipway/internal/base/event"
)

// Stage runs one named part of the course and tells its beginning and end.
func (f *Fleet) Stage(name string, do func(event.Sink) error) error {
	if f.Operation != nil {
		f.Operation.step.Store(&name)
	}
	sink, began := event.On(f.Sink, "", name), time.Now()
	sink.Emit(event.Event{Kind: event.Started})
	if err := do(sink); err != nil {
		sink.Emit(event.Event{Kind: event.Failed, Message: err.Error()})
		return err
	}
	sink.Emit(event.Event{Kind: event.Done})
	f.times.add(name, "", began)
	return nil
}

// EachStage runs do on every machine in parallel as one stage, telling each machine's beginning and end.
func (f *Fleet) EachStage(name string, machines []*Machine, do func(*Machine, event.Sink) error) error {
	if machines = slices.DeleteFunc(slices.Clone(machines), (*Machine).Skipped); len(machines) == 0 {
		return nil
	}
	return f.Stage(name, func(sink event.Sink) error {
		return Each(machines, func(m *Machine) error {
			own, began := event.On(sink, m.Node.Name, name), time.Now()
			own.Emit(event.Event{Kind: event.Started, Time: time.Now()})
			if err := do(m, own); err != nil {
				own.Emit(event.Event{Kind: event.Failed, Message: err.Error()})
				if m.skipIfSilent(err) {
					return nil
				}
				return err
			}
			own.Emit(event.Event{Kind: event.Done})
			f.times.add(name, m.Node.Name, began)
			return nil
		})
	})
}
