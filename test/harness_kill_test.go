//go:build lab || torture

package test

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"
)

const finished = "finished"

// killed runs the program, and kills it with SIGKILL after the given time. It returns the stages that were running, or
// finished if the program succeeded before that. The test fails if the program fails by itself.
func (c *cluster) killed(after time.Duration, args ...string) (doing string) {
	c.t.Helper()
	log, err := os.Create(filepath.Join(c.dir, "killed.log"))
	if err != nil {
		c.t.Fatal(err)
	}
	defer log.Close()
	cmd := exec.Command(c.binary, agreeing(args)...)
	cmd.Dir, cmd.Stderr = c.dir, log
	if err := cmd.Start(); err != nil {
		c.t.Fatal(err)
	}
	timer := time.AfterFunc(after, func() { _ = cmd.Process.Signal(syscall.SIGKILL) }) // it may have finished
	_ = cmd.Wait()                                                                     // killed is no error here
	timer.Stop()
	if cmd.ProcessState.Success() {
		return finished
	}
	if cmd.ProcessState.Exited() {
		said, _ := os.ReadFile(log.Name()) // the test fails anyway
		c.t.Errorf("slipway %s failed before it was killed: %v\n%s", strings.Join(args, " "), cmd.ProcessState, said)
	}
	return runningStages(c.t, log.Name())
}

// runningStages are the stages that a log of apply tells to have begun and not to have ended.
func runningStages(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	var running []string
	last := "the start"
	for _, m := range regexp.MustCompile(`cluster +(\S+) +(started|done)`).FindAllStringSubmatch(string(text), -1) {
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

// killedAt kills the program with SIGKILL as soon as it has printed what the pattern matches.
func (c *cluster) killedAt(pattern string, args ...string) {
	c.t.Helper()
	path := filepath.Join(c.dir, "killed.log")
	log, err := os.Create(path)
	if err != nil {
		c.t.Fatal(err)
	}
	defer log.Close()
	cmd := exec.Command(c.binary, agreeing(args)...)
	cmd.Dir, cmd.Stdout, cmd.Stderr = c.dir, log, log
	if err := cmd.Start(); err != nil {
		c.t.Fatal(err)
	}
	ended := make(chan error, 1)
	go func() { ended <- cmd.Wait() }()
	said := regexp.MustCompile(pattern)
	for deadline := time.After(5 * time.Minute); ; {
		text, err := os.ReadFile(path)
		if err == nil && said.Match(text) {
			break
		}
		select {
		case err := <-ended:
			c.t.Fatalf("it ended (%v) before it could be killed:\n%s", err, text)
		case <-deadline:
			_ = cmd.Process.Kill() // the test fails anyway
			c.t.Fatalf("it never printed %s:\n%s", pattern, text)
		case <-time.After(100 * time.Millisecond):
		}
	}
	if err := cmd.Process.Kill(); err != nil {
		c.t.Fatal(err)
	}
	<-ended
}
