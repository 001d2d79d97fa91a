package operation

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"github.com/slipway/slipway/bootstrap/reach"
	"github.com/slipway/slipway/bootstrap/reach/reachtest"
	"github.com/slipway/slipway/bootstrap/step"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/plan"
)

// TestRun: steps run in their order, and an event announces each before it runs.
func TestRun(t *testing.T) {
	via, log := reachtest.New(t), &reachtest.Log{}
	via.Sink = log
	emit := func(message string) func(context.Context) error {
		return func(context.Context) error {
			log.Emit(event.Event{Kind: event.Changed, Message: message})
			return nil
		}
	}
	steps := slices.Concat(
		step.New("snapshot", "is taken", emit("first")),
		step.If(false, step.New("images", "are sent", emit("never"))),
		step.New("workers", "are changed", emit("second"), "w-1", "w-2"),
	)
	if err := runSteps(t, via, steps); err != nil {
		t.Fatal(err)
	}
	want := []event.Event{
		{Kind: event.Step, Subject: "snapshot", Message: "is taken", Done: 1, Total: 2},
		{Kind: event.Changed, Message: "first"},
		{Kind: event.StepDone, Subject: "snapshot", Done: 1, Total: 2},
		{Kind: event.Step, Subject: "workers", Nodes: []string{"w-1", "w-2"}, Message: "are changed", Done: 2, Total: 2},
		{Kind: event.Changed, Message: "second"},
		{Kind: event.StepDone, Subject: "workers", Done: 2, Total: 2},
	}
	if diff := cmp.Diff(want, log.Events, cmpopts.IgnoreFields(event.Event{}, "Seconds")); diff != "" {
		t.Error(diff)
	}
}

// TestRunStopsAtFirstError: later steps neither run nor are announced, and only finished steps get a timing.
func TestRunStopsAtFirstError(t *testing.T) {
	via, log, broken := reachtest.New(t), &reachtest.Log{}, errors.New("broken")
	via.Sink = log
	steps := slices.Concat(
		step.New("snapshot", "", succeed),
		step.New("workers", "", succeed, "w-1", "w-2"),
		step.New("workers", "", func(context.Context) error { return broken }, "w-3"),
		step.New("finish", "", func(context.Context) error { t.Error("a step ran after the error"); return nil }),
	)
	for range 2 { // the second run replaces the timings of the first
		log.Events = nil
		if err := runSteps(t, via, steps); !errors.Is(err, broken) || len(log.Events) != 5 {
			t.Errorf("got %v after %+v", err, log.Events)
		}
		timings := via.Dir.State().Local.Timings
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
	if err := runSteps(t, &reach.Reach{Cluster: new(config.Cluster), Sink: event.Discard}, steps); err != nil || !ran {
		t.Errorf("ran: %t, %v", ran, err)
	}
	if Estimate(nil, steps); steps[0].Estimate != 0 {
		t.Errorf("%+v", steps)
	}
}

func succeed(context.Context) error { return nil }

// runSteps runs steps as an operation that takes no lock.
func runSteps(t *testing.T, via *reach.Reach, steps []plan.Step) error {
	t.Helper()
	_, err := New(Power, func(_ context.Context, _ *reach.Reach, p *Plan) error {
		p.Steps = steps
		return nil
	}).Run(t.Context(), via, Consent{})
	return err
}

func TestOrder(t *testing.T) {
	errStale := errors.New("stale")
	for name, c := range map[string]struct {
		consent Consent
		stale   bool
		want    string
	}{
		"without consent": {want: ""},
		"with consent":    {consent: Consent{Yes: true}, want: "send RECHECK BEGIN CHANGE CHECK END clean RECHECK BEGIN TELL END close"},
		"out of date":     {consent: Consent{Yes: true}, stale: true, want: "send RECHECK close"},
	} {
		via := reachtest.New(t)
		var calls []string // in capitals with the lock
		note := func(name string) func(context.Context) error {
			return func(context.Context) error {
				if via.Operation() == nil {
					calls = append(calls, name)
					return nil
				}
				if calls = append(calls, strings.ToUpper(name)); c.stale && name == "recheck" {
					return errStale
				}
				return nil
			}
		}
		named := func(name string) []plan.Step { return step.New(name, "", note(name)) }
		_, err := New(Defragment, func(_ context.Context, _ *reach.Reach, p *Plan) error {
			p.Steps = slices.Concat(step.Unlocked(named("send")), named("change"), named("check"), step.Unlocked(named("clean")), named("tell"))
			p.Risks, p.Recheck, p.Begin = plan.Outage.Says("it stops"), note("recheck"), note("begin")
			p.End = func(ctx context.Context, failed error) error { return errors.Join(failed, note("end")(ctx)) }
			p.Close = func(ctx context.Context, failed error) error { return errors.Join(failed, note("close")(ctx)) }
			return nil
		}).Run(t.Context(), via, c.consent)
		if got := strings.Join(calls, " "); got != c.want || (err == nil) != (c.consent.Yes && !c.stale) {
			t.Errorf("%s: got %q and %v, want %q", name, got, err, c.want)
		}
	}
}
