package ui

import (
	"errors"
	"strings"
	"testing"

	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/redact"
	"github.com/slipway/slipway/internal/check/status"
	"github.com/slipway/slipway/internal/ui/live"
)

func TestQuotedSensitiveValuesAreHidden(t *testing.T) {
	const planted, said = "hunter2", "cannot log in with hunter2"
	for _, format := range []Format{Text, JSON} {
		var printed strings.Builder
		o := New(&printed, &printed, format)
		o.Hide = redact.New([]string{planted}).Known
		feed := o.StartProgress(live.Options{})
		feed.Emit(event.Event{Kind: event.Warning, Message: said})
		feed.Close()
		o.Error(errors.New(said))
		err := o.Diagnosis(&status.Diagnosis{
			Path:     []status.Step{{Failed: said}},
			Findings: []status.Finding{{What: said, Evidence: []string{said}, Consequences: []string{said}}},
		})
		if got := printed.String(); err != nil || strings.Contains(got, planted) || strings.Count(got, "[redacted]") < 5 {
			t.Errorf("%s: got %v and\n%s\nwant every message without the value", format, err, got)
		}
	}
}
