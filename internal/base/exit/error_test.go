package exit

import (
	"errors"
	"fmt"
	"testing"
)

func TestErrorKeepsWhatItWraps(t *testing.T) {
	inner := New(Machine, "no answer", "switch it on").WithNode("w-1")
	for name, test := range map[string]struct {
		err                error
		text, node, remedy string
		code               int
	}{
		"plain":        {errors.New("no"), "no", "", "", Failed},
		"alone":        {inner, "no answer", "w-1", "switch it on", Machine},
		"wrapped":      {Wrap(fmt.Errorf("read: %w", inner)), "read: no answer", "w-1", "switch it on", Machine},
		"failed":       {Errorf(Failed, "read: %w", inner), "read: no answer", "w-1", "switch it on", Machine},
		"other code":   {Errorf(Input, "--node: %w", inner), "--node: no answer", "w-1", "switch it on", Input},
		"other remedy": {Wrap(inner).WithRemedy("skip it"), "no answer", "w-1", "skip it", Machine},
		"other node":   {Wrap(inner).WithNode("w-2"), "no answer", "w-2", "switch it on", Machine},
		"joined":       {errors.Join(New(Failed, "no", ""), inner), "no\nno answer", "w-1", "switch it on", Machine},
	} {
		err := test.err
		if err.Error() != test.text || Node(err) != test.node || Remedy(err) != test.remedy || Code(err) != test.code {
			t.Errorf("%s: %q, node %q, remedy %q, code %d", name, err, Node(err), Remedy(err), Code(err))
		}
	}
}

func TestWithKind(t *testing.T) {
	busy, plain := errors.New("busy"), New(Failed, "ann is at work", "")
	err := fmt.Errorf("lock: %w", plain.WithKind(busy))
	if !errors.Is(err, busy) || errors.Is(err, errors.New("busy")) || err.Error() != "lock: ann is at work" {
		t.Error(err)
	}
	if errors.Is(plain, busy) {
		t.Error("WithKind changed its receiver")
	}
}
