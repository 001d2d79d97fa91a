package live

import (
	"bytes"
	"testing"

	"github.com/slipway/slipway/internal/base/event"
)

// A quiet course tells each warning once, and nothing else.
func TestQuiet(t *testing.T) {
	warning := event.Event{Kind: event.Warning, Node: "cp-2", Stage: "preflight", Message: "cgroup v1"}
	course := []event.Event{{Kind: event.Started, Stage: "preflight"}, warning, warning, {Kind: event.Failed, Stage: "preflight", Message: "no"}}
	var text, json bytes.Buffer
	for _, f := range []Feed{New(plain(&text), Options{Quiet: true}), NewJSON(&json, Options{Quiet: true})} {
		for _, e := range course {
			f.Emit(e)
		}
		f.Close()
	}
	if got, want := text.String(), "Warning: cp-2: cgroup v1\n"; got != want {
		t.Errorf("%q, want %q", got, want)
	}
	var told int
	if err := event.Decode(&json, event.SinkFunc(func(e event.Event) {
		if told++; e.Kind != event.Warning {
			t.Errorf("%+v is no warning", e)
		}
	})); err != nil || told == 0 {
		t.Errorf("%d events, %v", told, err)
	}
}
