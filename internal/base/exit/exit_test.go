package exit

import (
	"errors"
	"fmt"
	"os/exec"
	"testing"
)

type coded struct {
	code int
	err  error
}

func (c coded) Error() string { return fmt.Sprint(c.code) }
func (c coded) Unwrap() error { return c.err }
func (c coded) ExitCode() int { return c.code }

func TestCode(t *testing.T) {
	plain := errors.New("plain")
	for name, test := range map[string]struct {
		err  error
		want int
	}{
		"none":                    {nil, Done},
		"plain":                   {plain, Failed},
		"one that knows":          {coded{Input, nil}, Input},
		"wrapped":                 {fmt.Errorf("apply: %w", coded{Machine, nil}), Machine},
		"the outermost":           {coded{Machine, coded{Quorum, nil}}, Machine},
		"one that leaves it open": {coded{0, coded{Quorum, nil}}, Quorum},
		"skipped":                 {fmt.Errorf("rotate: %w", coded{Skipped, plain}), Skipped},
		"skipped, and a failure":  {errors.Join(coded{Skipped, nil}, plain), Failed},
		"another program's":       {fmt.Errorf("systemctl: %w", exec.Command("sh", "-c", "exit 5").Run()), Failed},
		"joined, the gravest":     {errors.Join(plain, coded{Machine, nil}, fmt.Errorf("b: %w", coded{Quorum, nil})), Quorum},
	} {
		if got := Code(test.err); got != test.want {
			t.Errorf("%s: %d, want %d", name, got, test.want)
		}
	}
}
