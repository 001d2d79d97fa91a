// Package event defines progress events: what happened, on which node, and to what. The agent on the nodes and the
// operator's process both emit them. They travel as lines of JSON.
package event

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
	"sync"
	"sync/atomic"
	"time"
)

// Kind is the type of an [Event], such as started or failed.
type Kind string

// The kinds of events.
const (
	Step     Kind = "step"      // step Done of Total of the plan begins: Subject is its name, Message what it does
	StepDone Kind = "step-done" // that step has succeeded, after Seconds
	Started  Kind = "started"   // a stage or subject began
	Progress Kind = "progress"  // Done of Total units (bytes, nodes, conditions)
	Changed  Kind = "changed"   // the subject was changed on the machine
	Done     Kind = "done"      // a stage or subject succeeded
	Waiting  Kind = "waiting"   // a condition is not met yet; Message says why
	Warning  Kind = "warning"   // something needs attention, but the work continues
	Failed   Kind = "failed"    // a stage or subject failed; Message is the error
	Ran      Kind = "ran"       // for logs only: a command ended on a node; Subject is its arguments, Message its exit status
)

// Event is one progress report about a stage or a subject. It never holds a secret.
type Event struct {
	Time    time.Time `json:"time"`
	Kind    Kind      `json:"kind"`
	Node    string    `json:"node,omitempty"`    // declared name; empty for the cluster as a whole
	Nodes   []string  `json:"nodes,omitempty"`   // the nodes of a step
	Stage   string    `json:"stage,omitempty"`   // plan stage, such as "payload" or "control-plane"
	Subject string    `json:"subject,omitempty"` // what it happened to, such as "file /etc/hosts"
	Message string    `json:"message,omitempty"`
	Done    int64     `json:"done,omitempty"`
	Total   int64     `json:"total,omitempty"`
	Items   bool      `json:"items,omitempty"`   // Done and Total count things, however many, and not bytes
	Seconds float64   `json:"seconds,omitempty"` // duration, for [Ran] and [StepDone]
	Minor   bool      `json:"minor,omitempty"`   // one of many: a change is only counted, and a wait told only if it lasts
}

// Sink receives events. Implementations are safe for concurrent use, and do not block for long.
type Sink interface{ Emit(Event) }

// SinkFunc adapts a function to the [Sink] interface.
type SinkFunc func(Event)

// Emit calls f with e. It first sets e.Time to the current time if that is zero.
func (f SinkFunc) Emit(e Event) {
	if e.Time.IsZero() {
		e.Time = time.Now()
	}
	f(e)
}

// Discard is the Sink that drops everything.
var Discard Sink = SinkFunc(func(Event) {})

// On returns a Sink that forwards events to s, and fills in their Node and Stage fields if those are empty.
func On(s Sink, node, stage string) Sink {
	return SinkFunc(func(e Event) {
		if e.Node == "" {
			e.Node = node
		}
		if e.Stage == "" {
			e.Stage = stage
		}
		s.Emit(e)
	})
}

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

// NewEncoder returns a Sink that writes each event to w as one line of JSON.
// It is safe for concurrent use. Write errors are dropped: the reader's side notices a closed pipe.
func NewEncoder(w io.Writer) Sink {
	var mu sync.Mutex
	enc := json.NewEncoder(w)
	return SinkFunc(func(e Event) {
		mu.Lock()
		defer mu.Unlock()
		_ = enc.Encode(e)
	})
}

// Decode reads lines of JSON from r until its end and emits each to s.
// A line that is no event is an error that quotes its beginning.
func Decode(r io.Reader, s Sink) error {
	lines := bufio.NewScanner(r)
	lines.Buffer(nil, 4<<20)
	for lines.Scan() {
		line := lines.Bytes()
		if len(line) == 0 {
			continue
		}
		var e Event
		if err := json.Unmarshal(line, &e); err != nil || e.Kind == "" {
			return fmt.Errorf("not an event: %.120q", line)
		}
		s.Emit(e)
	}
	return lines.Err()
}

// Warn emits text as a warning event.
func Warn(sink Sink, text string) { sink.Emit(Event{Kind: Warning, Message: text}) }

// PauseDisplay frees the terminal until resume is called. It does nothing unless sink is a live display.
func PauseDisplay(sink Sink) (resume func()) {
	if display, ok := sink.(interface{ Pause() (resume func()) }); ok {
		return display.Pause()
	}
	return func() {}
}
