package event

import "sync/atomic"

// Relay is a [Sink] whose receiver changes while senders hold it. It is safe for concurrent use. The zero value drops
// all events until [Relay.Attach] is called.
type Relay struct {
	// Default receives the events while no sink is attached. It may be nil, and must be set before the first event.
	Default Sink

	attached atomic.Pointer[Sink]
}

// Attach sends all events to s instead of r.Default, until [Relay.Detach] or the next Attach.
func (r *Relay) Attach(s Sink) { r.attached.Store(&s) }

// Detach sends later events to r.Default again. It does not wait for events that are being delivered.
func (r *Relay) Detach() { r.attached.Store(nil) }

// Emit passes e to the attached sink, or else to r.Default.
func (r *Relay) Emit(e Event) {
	if s := r.attached.Load(); s != nil {
		(*s).Emit(e)
	} else if r.Default != nil {
		r.Default.Emit(e)
	}
}

// Tee returns a sink that passes each event to first, and then to second.
func Tee(first, second Sink) Sink {
	return SinkFunc(func(e Event) {
		first.Emit(e)
		second.Emit(e)
	})
}
