//go:build torture

package test

import (
	"bytes"
	"encoding/json"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/drill/report"
	"github.com/slipway/slipway/internal/drill/traffic"
)

// underWatch calls do while slipway drill watch runs with that cluster file. It then interrupts the drill, and returns
// its report.
func (c *cluster) underWatch(file string, do func()) *report.Report {
	t := c.t
	t.Helper()
	dir := t.TempDir()
	log, path := filepath.Join(dir, "events.log"), filepath.Join(dir, "report.json")
	var said bytes.Buffer
	cmd := exec.Command(c.binary, "drill", "watch", "-f", file, "--accept", "drill="+c.name, "--for", "1h", "--log", log, "--report", path)
	cmd.Dir, cmd.Stdout, cmd.Stderr = c.dir, &said, &said
	noError(t, cmd.Start())
	func() {
		defer func() { // also if do ends the test
			err := errors.Join(cmd.Process.Signal(os.Interrupt), cmd.Wait())
			t.Logf("slipway drill watch: %v\n%s", err, &said)
		}()
		eventually(t, 3*time.Minute, "the load of drill watch", func() error {
			events, err := readEvents(log)
			if err == nil && !slices.ContainsFunc(events, func(e event.Event) bool { return e.Stage == "watch" }) {
				return errors.New("it has not begun")
			}
			return err
		})
		do()
	}()
	text, err := os.ReadFile(path)
	noError(t, err)
	r := new(report.Report)
	noError(t, json.Unmarshal(text, r))
	if !r.Interrupted {
		t.Fatalf("drill watch has ended too early: %s", r.Failure)
	}
	if strings.Contains(c.kubectl("get", "namespaces", "-o", "name"), traffic.Namespace) {
		t.Error("drill watch has left its namespace")
	}
	return r
}

// meetsGoals checks the goals of a report of [cluster.underWatch], except the named ones.
func (c *cluster) meetsGoals(r *report.Report, except ...string) {
	c.t.Helper()
	for _, g := range r.Missed() {
		isInterruption := g.Name == "watch"
		if !isInterruption && !slices.Contains(except, g.Name) {
			c.t.Errorf("%s: %s, want %s", g.Name, g.Got, g.Want)
		}
	}
	if len(r.Writes.Backwards) > 0 {
		c.t.Errorf("revisions went back: %q", r.Writes.Backwards)
	}
}

// readEvents returns the events in a file of --log.
func readEvents(path string) (events []event.Event, err error) {
	text, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	err = event.Decode(bytes.NewReader(text), event.SinkFunc(func(e event.Event) { events = append(events, e) }))
	return events, err
}
