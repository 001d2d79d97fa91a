package ui

import (
	"bytes"
	"strings"
	"testing"

	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/ui/live"
)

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
