package fleettest

import (
	"errors"
	"strings"
	"testing"

	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/config/hclfile"
)

// Objections are what err refuses, each as "summary: detail", without the wrapping.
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

func Says(t *testing.T, err error, parts ...string) {
	t.Helper()
	for _, p := range parts {
		if err == nil || !strings.Contains(err.Error(), p) {
			t.Errorf("%v does not say %q", err, p)
		}
	}
}

// Told reports whether there was such an event with that in its message.
func Told(l *Log, kind event.Kind, part string) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, e := range l.Events {
		if e.Kind == kind && strings.Contains(e.Message, part) {
			return true
		}
	}
	return false
}
