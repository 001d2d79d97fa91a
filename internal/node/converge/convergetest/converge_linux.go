// Package convergetest converges a machine in a test.
package convergetest

import (
	"context"
	"strings"
	"testing"

	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/node/converge"
	"github.com/slipway/slipway/internal/node/machine"
)

// Converge converges m to s, and returns the events as "kind subject message". It fails the test on an error, or if a
// diff afterwards is not empty.
func Converge(t *testing.T, m machine.Machine, s node.State) (events []string) {
	t.Helper()
	m.Sink = event.SinkFunc(func(e event.Event) {
		events = append(events, strings.TrimSpace(string(e.Kind)+" "+e.Subject+" "+e.Message))
	})
	if err := converge.Converge(context.Background(), m, s); err != nil {
		t.Fatal(err)
	}
	if left := Diff(t, m, s); len(left) > 0 {
		t.Fatalf("after converge: %v", left)
	}
	return events
}

// Diff returns the differences between m and s, each as "action ID: reason". It fails the test on an error.
func Diff(t *testing.T, m machine.Machine, s node.State) (changes []string) {
	t.Helper()
	list, err := converge.Diff(context.Background(), m, s)
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range list {
		changes = append(changes, strings.TrimSuffix(string(c.Action)+" "+string(c.ID)+": "+c.Reason, ": "))
	}
	return changes
}
