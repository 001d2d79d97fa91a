package membership

import (
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/slipway/slipway/internal/base/exit"
)

// TestStartAndVote: once a member votes, nobody may be told that it has no vote, or that the others' quorum is what it was.
func TestStartAndVote(t *testing.T) {
	broken := errors.New("a unit fails")
	fails := func(context.Context) error { return broken }
	works := func(context.Context) error { return nil }
	waits := func(ctx context.Context) error { <-ctx.Done(); return ctx.Err() }
	join := func(start, vote func(context.Context) error) error {
		votes, err := startAndVote(t.Context(), start, vote)
		if err == nil {
			t.Fatal("no error")
		}
		return stuckMemberError("cp-4", votes, err)
	}
	if votes, err := startAndVote(t.Context(), works, works); err != nil || !votes {
		t.Errorf("votes: %t, %v", votes, err)
	}

	var stuck *exit.Error
	if err := join(fails, waits); !errors.As(err, &stuck) || !strings.Contains(err.Error(), "has no vote") || !errors.Is(err, broken) || stuck.Node() != "cp-4" {
		t.Errorf("failed before the vote: %v", err)
	}
	if err := join(waits, fails); !errors.As(err, &stuck) || !strings.Contains(err.Error(), "has no vote") {
		t.Errorf("did not come to vote: %v", err)
	}

	voted := make(chan struct{})
	err := join(
		func(context.Context) error { <-voted; return broken },
		func(context.Context) error { close(voted); return nil })
	if !errors.As(err, &stuck) || !strings.Contains(err.Error(), "has its vote") || !errors.Is(err, broken) || stuck.Node() != "cp-4" {
		t.Fatalf("failed after the vote: %v", err)
	}
	if said := err.Error() + stuck.Remedy(); !strings.Contains(said, "counts for the quorum") || !strings.Contains(said, "Do not switch it off") {
		t.Error(said)
	}
}
