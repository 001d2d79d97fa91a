package fleettest

import (
	"errors"
	"strings"
	"testing"

	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/config/hclfile"
)

// Objections returns the diagnostics of an [hclfile.Error], each as "summary: detail". It returns nil for nil, and
// fails the test for any other error.
func Objections(t *testing.T, err error) []string {
	t.Helper()
	if err == nil {
		return nil
	}
	var refused *hclfile.Error
	if !errors.As(err, &refused) {
		t.Fatalf("not an error about the file: %v", err)
	}
	var out []string
	for _, d := range refused.Diags {
		out = append(out, d.Summary+": "+d.Detail)
	}
	return out
}

// WantErrorContains fails the test unless err is not nil and its message contains all parts.
func WantErrorContains(t *testing.T, err error, parts ...string) {
	t.Helper()
	for _, p := range parts {
		if err == nil || !strings.Contains(err.Error(), p) {
			t.Errorf("%v does not say %q", err, p)
		}
	}
}

// HasEvent reports whether l has an event of that kind whose message contains part.
func HasEvent(l *Log, kind event.Kind, part string) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, e := range l.Events {
		if e.Kind == kind && strings.Contains(e.Message, part) {
			return true
		}
	}
	return false
}
