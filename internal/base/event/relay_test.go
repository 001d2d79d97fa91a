package event

import "testing"

func TestRelay(t *testing.T) {
	var fallback, attached, all collect
	new(Relay).Emit(Event{})
	r := &Relay{Default: &fallback}
	sink := Tee(r, &all)
	sink.Emit(Event{})
	r.Attach(&attached)
	sink.Emit(Event{})
	r.Detach()
	sink.Emit(Event{})
	if len(fallback) != 2 || len(attached) != 1 || len(all) != 3 {
		t.Errorf("got %d, %d and %d events, want 2, 1 and 3", len(fallback), len(attached), len(all))
	}
}
