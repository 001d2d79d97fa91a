package step

import (
	"context"
	"errors"
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/fleet/fleettest"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/plan"
)

// TestRun: steps run in their order, and an event announces each before it runs.
func TestRun(t *testing.T) {
	f, log := fleettest.New(t), &fleettest.Log{}
	f.Sink = log
	emit := func(message string) func(context.Context) error {
		return func(context.Context) error {
			log.Emit(event.Event{Kind: event.Changed, Message: message})
			return nil
		}
	}
	steps := slices.Concat(
		New("snapshot", "is taken", emit("first")),
		If(false, New("images", "are sent", emit("never"))),
		New("workers", "are changed", emit("second"), "w-1", "w-2"),
	)
	if err := Run(t.Context(), f, steps); err != nil {
		t.Fatal(err)
	}
	want := []event.Event{
		{Kind: event.Step, Subject: "snapshot", Message: "is taken", Done: 1, Total: 2},
		{Kind: event.Changed, Message: "first"},
		{Kind: event.Step, Subject: "workers", Nodes: []string{"w-1", "w-2"}, Message: "are changed", Done: 2, Total: 2},
		{Kind: event.Changed, Message: "second"},
	}
	if diff := cmp.Diff(want, log.Events); diff != "" {
		t.Error(diff)
	}
}

// TestRunStopsAtFirstError: later steps neither run nor are announced, and only finished steps get a timing.
func TestRunStopsAtFirstError(t *testing.T) {
	f, log, broken := fleettest.New(t), &fleettest.Log{}, errors.New("broken")
	f.Sink = log
	steps := slices.Concat(
		New("snapshot", "", succeed),
		New("workers", "", succeed, "w-1", "w-2"),
		New("workers", "", func(context.Context) error { return broken }, "w-3"),
		New("finish", "", func(context.Context) error { t.Error("a step ran after the error"); return nil }),
	)
	for range 2 { // the second run replaces the timings of the first
		log.Events = nil
		if err := Run(t.Context(), f, steps); !errors.Is(err, broken) || len(log.Events) != 3 {
			t.Errorf("got %v after %+v", err, log.Events)
		}
		timings, err := f.Dir.Timings()
		if err != nil {
			t.Fatal(err)
		}
		var got []string
		for _, timing := range timings {
			got = append(got, timing.Stage+"/"+timing.Node)
		}
		if diff := cmp.Diff([]string{"snapshot/", "workers/w-1", "workers/w-2"}, got); diff != "" {
			t.Error(diff)
		}
	}
}

func TestWithoutStateDirectory(t *testing.T) {
	ran := false
	steps := []plan.Step{{Name: "join", Run: func(context.Context) error { ran = true; return nil }}}
	if err := Run(t.Context(), &fleet.Fleet{Sink: event.Discard}, steps); err != nil || !ran {
		t.Errorf("ran: %t, %v", ran, err)
	}
	if Estimate(nil, steps); steps[0].Estimate != 0 {
		t.Errorf("%+v", steps)
	}
}

func succeed(context.Context) error { return nil }

// TestDamagedTimings: estimates never stand in the way of a command, and a run replaces the file.
func TestDamagedTimings(t *testing.T) {
	f := fleettest.New(t)
	if err := f.Dir.Put("timings", "no list"); err != nil {
		t.Fatal(err)
	}
	if _, err := f.Dir.Timings(); err == nil {
		t.Fatal("the file is not damaged")
	}
	steps := New("ready", "", func(context.Context) error { return nil })
	Estimate(f.Dir, steps)
	if err := Run(t.Context(), f, steps); err != nil {
		t.Fatal(err)
	}
	if timings, err := f.Dir.Timings(); err != nil || len(timings) != 1 {
		t.Errorf("%v, %v", timings, err)
	}
}
