//go:build torture

package test

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"
)

const finished = "finished"

// killPoint says when to kill a program: a delay after it has printed what a regular expression matches.
type killPoint struct {
	printed string // "" is the start of the program
	delay   time.Duration
}

func (p killPoint) String() string {
	return fmt.Sprintf("%.1f s after %s", p.delay.Seconds(), cmp.Or(p.printed, "the start"))
}

// killed runs the program, and kills it with SIGKILL at that point. It returns the stages that were running, or finished
// if the program succeeded before that. The test fails if the program fails by itself, or prints nothing for five minutes.
func (c *cluster) killed(at killPoint, args ...string) (doing string) {
	c.t.Helper()
	log, err := os.Create(filepath.Join(c.dir, "killed.log"))
	noError(c.t, err)
	defer log.Close()
	said := func() string {
		text, _ := os.ReadFile(log.Name()) // this function has created it
		return string(text)
	}
	ctx, kill := context.WithCancelCause(c.t.Context())
	defer kill(nil)
	cmd := exec.CommandContext(ctx, c.binary, agreeing(args)...)
	cmd.Dir, cmd.Stdout, cmd.Stderr = c.dir, log, log
	noError(c.t, cmd.Start())
	go func() {
		pattern := regexp.MustCompile(at.printed)
		silence := time.AfterFunc(5*time.Minute, func() { kill(context.DeadlineExceeded) })
		defer silence.Stop()
		for text := ""; ctx.Err() == nil && !pattern.MatchString(text); {
			time.Sleep(100 * time.Millisecond)
			if now := said(); now != text {
				text = now
				silence.Reset(5 * time.Minute)
			}
		}
		time.AfterFunc(at.delay, func() { kill(nil) })
	}()
	_ = cmd.Wait() // ProcessState says how it ended
	switch {
	case cmd.ProcessState.Success():
		return finished
	case cmd.ProcessState.Exited():
		c.t.Fatalf("slipway %s failed before it was killed: %v\n%s", strings.Join(args, " "), cmd.ProcessState, said())
	case errors.Is(context.Cause(ctx), context.DeadlineExceeded):
		c.t.Fatalf("slipway %s never printed %s:\n%s", strings.Join(args, " "), at.printed, said())
	}
	return runningStages(said())
}

// killedAt kills the program as soon as it has printed what the pattern matches. The test fails if it ends before that.
func (c *cluster) killedAt(pattern string, args ...string) {
	c.t.Helper()
	if c.killed(killPoint{printed: pattern}, args...) == finished {
		c.t.Fatalf("slipway %s succeeded before it could be killed at %s", strings.Join(args, " "), pattern)
	}
}

// runningStages returns the stages that have begun and not ended, according to the log of a command.
func runningStages(log string) string {
	var running []string
	last := "the start"
	for _, m := range regexp.MustCompile(`cluster +(\S+) +(started|done)`).FindAllStringSubmatch(log, -1) {
		if m[2] == "started" {
			running = append(running, m[1])
			continue
		}
		running = slices.DeleteFunc(running, func(stage string) bool { return stage == m[1] })
		last = m[1]
	}
	if len(running) == 0 {
		return "after " + last
	}
	return strings.Join(running, ", ")
}
