package ui

import (
	"bytes"
	"encoding/json"
	"errors"
	"strings"
	"testing"

	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/ui/live"
)

// A failure is told once: when it comes, that there is one, and why in the error at the end.
func TestFailuresAreToldOnce(t *testing.T) {
	o, _, stderr := output(Text)
	f := o.StartProgress(live.Options{Title: "apply prod"})
	err := errors.New("w-2: unit kubelet.service: exit status 1")
	for _, node := range []string{"w-2", "w-2", ""} {
		f.Emit(event.Event{Kind: event.Failed, Node: node, Stage: "join", Message: err.Error()})
	}
	f.Close()
	o.Error(err)
	got := stderr.String()
	if strings.Count(got, "exit status 1") != 1 || strings.Count(got, "FAILED") != 2 || !strings.HasSuffix(got, "Error: "+err.Error()+"\n") {
		t.Error(got)
	}
}

// TestJSONActs: events are the answer of a verb that acts, and nothing else is written.
func TestJSONActs(t *testing.T) {
	o, stdout, stderr := output(JSON)
	f := o.StartProgress(live.Options{Title: "apply prod"})
	f.Emit(event.Event{Kind: event.Started, Stage: "objects"})
	f.Close()
	o.LogTimes(f.Times(), 0)
	if stderr.Len() > 0 || !strings.Contains(stdout.String(), `"stage":"objects"`) {
		t.Errorf("stdout: %q, stderr: %q", stdout, stderr)
	}
}

// The answer of a verb that answers stands alone on stdout.
func TestJSONQuery(t *testing.T) {
	o, stdout, stderr := output(JSON)
	f := o.StartProgress(live.Options{Title: "status", Query: true})
	f.Emit(event.Event{Kind: event.Started, Stage: "observe"})
	f.Close()
	if err := o.Value(map[string]int{"answer": 42}, nil); err != nil {
		t.Fatal(err)
	}
	var answer map[string]int
	if err := json.Unmarshal(stdout.Bytes(), &answer); err != nil || answer["answer"] != 42 {
		t.Errorf("%v: %q", err, stdout)
	}
	if !strings.Contains(stderr.String(), `"stage":"observe"`) {
		t.Errorf("stderr: %q", stderr)
	}
}

func TestFormatIsKnown(t *testing.T) {
	if _, err := ParseFormat("toml"); err == nil {
		t.Error("toml is no output format, and was taken for one")
	}
}

func TestYAMLSaysWhatJSONSays(t *testing.T) {
	var stdout, stderr bytes.Buffer
	o := New(&stdout, &stderr, YAML)
	if err := o.Value(map[string]any{"answer": 42, "words": []string{"a: b"}}, nil); err != nil {
		t.Fatal(err)
	}
	o.Error(errors.New("w-2: it is gone"))
	if want := "---\nanswer: 42\nwords:\n- 'a: b'\n"; stdout.String() != want {
		t.Errorf("got %q, want %q", stdout.String(), want)
	}
	if !strings.HasPrefix(stderr.String(), "---\nerror: ") {
		t.Errorf("stderr: %q", stderr.String())
	}
}

// A log is told everything; people and programs are not told of each command.
func TestLogIsToldMore(t *testing.T) {
	for _, format := range []Format{Text, JSON} {
		var out, errs, log bytes.Buffer
		o := New(&out, &errs, format)
		o.Log, o.Quiet = event.NewEncoder(&log), true
		feed := o.StartProgress(live.Options{Title: "apply prod"})
		feed.Emit(event.Event{Kind: event.Started, Stage: "connect"})
		feed.Emit(event.Event{Kind: event.Ran, Node: "cp-1", Subject: "test -x /var/lib/slipway/bin", Message: "exit status 1"})
		feed.Emit(event.Event{Kind: event.Warning, Message: "slow disk"})
		feed.Close()
		o.Note("done")
		o.Warn("old %s", "disk")
		for _, want := range []string{`"kind":"started"`, `"kind":"ran"`, `"exit status 1"`, "slow disk"} {
			if !strings.Contains(log.String(), want) {
				t.Errorf("%s: the log lacks %s:\n%s", format, want, log.String())
			}
		}
		shown := out.String() + errs.String()
		if strings.Contains(shown, "test -x") || strings.Contains(shown, "done") || !strings.Contains(shown, "slow disk") || strings.Contains(shown, "old disk") != (format == Text) {
			t.Errorf("%s: shown: %s", format, shown)
		}
	}
}
