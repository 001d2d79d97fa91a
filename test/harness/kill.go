package harness

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"time"

	"github.com/slipway/slipway/internal/base/event"
)

const StageFinished = "finished"

// KillPoint says when to kill a program: a delay after a regular expression matches its events. Each is a line such as
// "cp-1 machines started", "cluster ready waiting SUBJECT" or "cp-1 machines SUBJECT MESSAGE".
type KillPoint struct {
	printed string // "" is the start of the program
	Delay   time.Duration
}

func (p KillPoint) String() string {
	return fmt.Sprintf("%.1f s after %s", p.Delay.Seconds(), cmp.Or(p.printed, "the start"))
}

// Killed runs the program, and kills it with SIGKILL at that point. It returns the step that was running, or finished
// if the program succeeded before that. The test fails if the program fails by itself, or has no event for five minutes.
func (c *Cluster) Killed(at KillPoint, args ...string) (doing string) {
	c.T.Helper()
	log, err := os.Create(filepath.Join(c.Dir, "killed.log"))
	NoError(c.T, err)
	defer log.Close()
	said := func() string {
		text, _ := os.ReadFile(log.Name()) // this function has created it
		return string(text)
	}
	ctx, kill := context.WithCancelCause(c.T.Context())
	defer kill(nil)
	cmd := exec.CommandContext(ctx, c.Binary, agreeing(args)...)
	events := filepath.Join(c.T.TempDir(), "events.log")
	cmd.Dir, cmd.Stdout, cmd.Stderr, cmd.Env = c.Dir, log, log, append(cmd.Environ(), "SLIPWAY_LOG="+events)
	NoError(c.T, cmd.Start())
	go func() {
		pattern := regexp.MustCompile(at.printed)
		silence := time.AfterFunc(5*time.Minute, func() { kill(context.DeadlineExceeded) })
		defer silence.Stop()
		for text := ""; ctx.Err() == nil && !pattern.MatchString(text); {
			time.Sleep(100 * time.Millisecond)
			if now := EventLines(events); now != text {
				text = now
				silence.Reset(5 * time.Minute)
			}
		}
		time.AfterFunc(at.Delay, func() { kill(nil) })
	}()
	_ = cmd.Wait() // ProcessState says how it ended
	switch {
	case cmd.ProcessState.Success():
		return StageFinished
	case cmd.ProcessState.Exited():
		c.T.Fatalf("slipway %s failed before it was killed: %v\n%s", strings.Join(args, " "), cmd.ProcessState, said())
	case errors.Is(context.Cause(ctx), context.DeadlineExceeded):
		c.T.Fatalf("slipway %s never reported %s:\n%s", strings.Join(args, " "), at.printed, said())
	}
	return LastStep(said())
}

// KilledAt kills the program as soon as the pattern matches its events. The test fails if it ends before that.
func (c *Cluster) KilledAt(pattern string, args ...string) {
	c.T.Helper()
	if c.Killed(KillPoint{printed: pattern}, args...) == StageFinished {
		c.T.Fatalf("slipway %s succeeded before it could be killed at %s", strings.Join(args, " "), pattern)
	}
}

// EventLines returns the events in the log at path, as [KillPoint] describes them.
func EventLines(path string) string {
	log, _ := os.ReadFile(path) // the program may not have made it yet
	var lines strings.Builder
	_ = event.Decode(bytes.NewReader(log), event.SinkFunc(func(e event.Event) { // the last line may be unfinished
		switch where := cmp.Or(e.Node, "cluster") + " " + e.Stage; {
		case e.Kind == event.Changed:
			fmt.Fprintln(&lines, where, e.Subject, e.Message)
		case e.Kind == event.Waiting, e.Kind == event.Progress, e.Subject == "":
			fmt.Fprintln(&lines, where, e.Kind, e.Subject)
		}
	}))
	return lines.String()
}

// LastStep returns the last step that a command has begun, according to what it has printed.
func LastStep(printed string) string {
	steps := regexp.MustCompile(`step \d+ of \d+: (\S+) \(`).FindAllStringSubmatch(printed, -1)
	if len(steps) == 0 {
		return "the start"
	}
	return steps[len(steps)-1][1]
}
