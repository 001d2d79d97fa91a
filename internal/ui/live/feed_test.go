package live

import (
	"bytes"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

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

func TestLines(t *testing.T) {
	events := recorded(t)
	var b bytes.Buffer
	var now time.Time
	at := func() time.Time { return now }
	now = events[0].Time
	f := newLineFeed(plain(&b), Options{Title: "apply prod", Nodes: machines}, at)
	for _, e := range events {
		now = e.Time
		e.Minor = e.Kind == event.Changed || e.Kind == event.Waiting
		f.Emit(e)
	}
	now = now.Add(time.Second)
	for _, e := range []event.Event{
		{Kind: event.Started, Node: "w-2", Stage: "join"},
		{Kind: event.Warning, Node: "w-2", Stage: "join", Message: "a long story\nof two \x1b[31mlines\x1b[0m"},
		{Kind: event.Failed, Node: "w-2", Stage: "join", Subject: "unit kubelet.service", Message: "exit status 1"},
		{Kind: event.Failed, Node: "w-2", Stage: "join", Message: "w-2 (10.0.0.22:22): unit kubelet.service: exit status 1"},
		{Kind: event.Failed, Stage: "join", Message: "w-2 (10.0.0.22:22): unit kubelet.service: exit status 1"},
		{Kind: event.Started, Node: "w-2", Stage: "join"},
		{Kind: event.Failed, Node: "w-2", Stage: "join", Message: "failed again"},
	} {
		now = now.Add(time.Second)
		f.Emit(e)
	}
	f.Close()
	golden(t, "lines.txt", b.String())
}

// Progress may be told every millisecond; its lines are five seconds apart.
func TestLinesAreFew(t *testing.T) {
	var b bytes.Buffer
	now := time.Date(2026, 3, 14, 10, 0, 0, 0, time.UTC)
	f := newLineFeed(plain(&b), Options{}, func() time.Time { return now })
	for i := range 10_000 {
		now = now.Add(1100 * time.Microsecond)
		f.Emit(event.Event{Kind: event.Progress, Node: "cp-1", Stage: "payload", Done: int64(i), Total: 10_000})
		f.Emit(event.Event{Kind: event.Waiting, Node: "cp-2", Stage: "etcd", Message: "no leader", Minor: true})
	}
	if n := strings.Count(b.String(), "payload"); n != 2 {
		t.Errorf("%d lines of progress in eleven seconds, want 2:\n%s", n, b.String())
	}
	if n := strings.Count(b.String(), "no leader"); n != 1 {
		t.Errorf("%d lines of one condition in eleven seconds, want 1", n)
	}
}

func TestStepsHaveTwoLinesOnAnyNumberOfMachines(t *testing.T) {
	var b bytes.Buffer
	f := newLineFeed(plain(&b), Options{}, func() time.Time { return time.Unix(0, 0).UTC() })
	var nodes []string
	for i := range 100 {
		nodes = append(nodes, fmt.Sprint("w-", i+1))
	}
	stage := func(name string) {
		for _, kind := range []event.Kind{event.Started, event.Progress, event.Changed, event.Done} {
			for _, node := range append(nodes, "") {
				f.Emit(event.Event{Kind: kind, Node: node, Stage: name, Minor: true})
			}
		}
	}
	stage("facts")
	f.Emit(event.Event{Kind: event.Step, Subject: "load", Nodes: nodes, Message: "images are loaded", Done: 1, Total: 1})
	stage("load")
	f.Emit(event.Event{Kind: event.StepDone, Subject: "load", Done: 1, Total: 1, Seconds: 2})
	want := "00:00:00  step 1 of 1: load (w-1 to w-100: images are loaded)\n00:00:00  step 1 of 1: done in 2.0s, 101 changes\n"
	if diff := cmp.Diff(want, b.String()); diff != "" {
		t.Error(diff)
	}
}

// TestBundleLines: a part is told of when it begins and when it ends, and in between every half minute.
func TestBundleLines(t *testing.T) {
	var b bytes.Buffer
	began := time.Date(2026, 3, 14, 10, 0, 0, 0, time.UTC)
	now := began
	f := newLineFeed(plain(&b), Options{Title: "bundle 1.30.3"}, func() time.Time { return now })
	f.Emit(event.Event{Kind: event.Started, Subject: "part kube"})
	for n := range int64(40) {
		now = began.Add(time.Duration(n) * 5 * time.Second)
		f.Emit(event.Event{Kind: event.Progress, Subject: "part kube", Message: fmt.Sprintf("%d packages compiled, last k8s.io/api", 10*n), Done: n})
	}
	for _, e := range []event.Event{
		{Kind: event.Done, Subject: "part kube", Message: "1.30.3, not cached"},
		{Kind: event.Started, Subject: "part etcd"}, {Kind: event.Done, Subject: "part etcd", Message: "3.6.14, cached"},
		{Kind: event.Started, Subject: "blobs"},
		{Kind: event.Progress, Subject: "blobs", Message: "binary kube", Done: 1, Total: 2},
		{Kind: event.Progress, Subject: "blobs", Message: "binary ctr", Done: 2, Total: 2},
		{Kind: event.Done, Subject: "blobs", Message: "2 compressed"},
	} {
		now = now.Add(time.Second)
		f.Emit(e)
	}
	golden(t, "lines-bundle.txt", b.String())
}

func TestTimes(t *testing.T) {
	tr := after(t, recorded(t), machines, time.Hour)
	golden(t, "times.txt", TimeTable(tr.times(tr.began.Add(time.Hour)), 0))
}

func TestJSONFeed(t *testing.T) {
	sent := recorded(t)
	var b bytes.Buffer
	f := NewJSON(&b, Options{Title: "apply prod"})
	for _, e := range sent {
		f.Emit(e)
	}
	f.Emit(event.Event{Kind: event.Done, Stage: "objects"})
	f.Close()
	var got []event.Event
	if err := event.Decode(&b, event.SinkFunc(func(e event.Event) { got = append(got, e) })); err != nil {
		t.Fatal(err)
	}
	if got[len(got)-1].Time.IsZero() {
		t.Error("an event without a time was not stamped")
	}
	if d := cmp.Diff(sent, got[:len(got)-1]); d != "" {
		t.Error(d)
	}
}

func TestLinesBreakSilences(t *testing.T) {
	var b bytes.Buffer
	now := time.Unix(0, 0).UTC()
	f := newLineFeed(plain(&b), Options{}, func() time.Time { return now })
	pass := func(seconds int) {
		for range seconds {
			now = now.Add(time.Second)
			f.breakSilence()
		}
	}
	f.Emit(event.Event{Kind: event.Started, Stage: "defragment"})
	pass(17)
	f.Emit(event.Event{Kind: event.Done, Stage: "defragment"})
	pass(60) // as during a question
	if got := strings.Count(b.String(), "running for"); got != 2 || !strings.Contains(b.String(), "defragment: running for 9.0s") {
		t.Errorf("got %d signs of life, want two, the first after 9 s:\n%s", got, &b)
	}
}

// A wait for another command is reported only once, when it begins.
func TestLinesTellAWaitThatIsNotRepeated(t *testing.T) {
	var b bytes.Buffer
	f := newLineFeed(plain(&b), Options{}, time.Now)
	f.Emit(event.Event{Kind: event.Waiting, Stage: "ready", Message: "not yet", Minor: true})
	f.Emit(event.Event{Kind: event.Waiting, Stage: "turn", Subject: "turn", Message: "cp-3 joins"})
	if text := b.String(); !strings.Contains(text, "cp-3 joins") || strings.Contains(text, "not yet") {
		t.Error(text)
	}
}
