package agent

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/netip"
	"strings"

	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/client/host"
	"github.com/slipway/slipway/internal/node"
)

// Facts asks the machine what it is.
func (a *Agent) Facts(ctx context.Context, ask node.Ask) (node.Facts, error) {
	var facts node.Facts
	err := a.ask(ctx, ask, &facts, "facts")
	return facts, err
}

// Observe takes a single command if the machine has the binary.
func (a *Agent) Observe(ctx context.Context, ask node.Ask) (seen node.Observation, err error) {
	path, err := a.Path()
	if err != nil {
		return seen, err
	}
	hopeful := &Agent{Host: a.Host, Owner: a.Owner, Operation: a.Operation, Patience: a.Patience, pushed: path}
	err = hopeful.ask(ctx, ask, &seen, "observe")
	if _, failed := asRunError(err); failed { // shells and sudo tell of a missing program in different ways
		err = a.ask(ctx, ask, &seen, "observe")
	}
	return seen, err
}

// Vitals asks the machine how it is doing, also in the directory of its volumes.
func (a *Agent) Vitals(ctx context.Context, volumes string) (v node.Vitals, err error) {
	err = a.ask(ctx, volumes, &v, "vitals")
	return v, err
}

// Ping asks the machine how large a packet reaches an address.
func (a *Agent) Ping(ctx context.Context, ping node.Ping) (node.Pong, error) {
	var pong node.Pong
	err := a.ask(ctx, ping, &pong, "ping")
	return pong, err
}

// Probe asks the machine to try what its pods need of the network.
func (a *Agent) Probe(ctx context.Context, probe node.Probe) (found node.Probed, err error) {
	err = a.ask(ctx, probe, &found, "probe")
	return found, err
}

// ForgetUntranslated lets connections to Services go on that began while the machine had no rules for them. It returns how many there were.
func (a *Agent) ForgetUntranslated(ctx context.Context, services netip.Prefix) (n uint, err error) {
	err = a.ask(ctx, services, &n, "forget-untranslated")
	return n, err
}

// Diff asks the machine what differs from s. It changes nothing there.
func (a *Agent) Diff(ctx context.Context, s node.State) ([]node.Change, error) {
	var changes []node.Change
	err := a.ask(ctx, s, &changes, "diff")
	return changes, err
}

// Converge makes the machine what s says; its events go to sink as they happen.
// Idempotent; whatever interrupts it, calling it again finishes.
func (a *Agent) Converge(ctx context.Context, s node.State, sink event.Sink) error {
	return a.change(ctx, s, sink, "converge")
}

// Revert makes the machine what it was when it last converged as a whole; its events go to sink as they happen.
func (a *Agent) Revert(ctx context.Context, sink event.Sink) error {
	return a.events(ctx, bytes.NewReader(nil), sink, "revert")
}

// Await waits, no longer than their patience, until the machine's static pods run as wanted, and tells which do not.
func (a *Agent) Await(ctx context.Context, pods node.Await) (node.Awaited, error) {
	var found node.Awaited
	err := a.ask(ctx, pods, &found, "await")
	return found, err
}

// Yield lets another machine have the shared address.
func (a *Agent) Yield(ctx context.Context, y node.Yield) error {
	return a.tell(ctx, y, "yield")
}

// Clean takes everything of Slipway off the machine, itself last.
func (a *Agent) Clean(ctx context.Context, options node.Cleaning, sink event.Sink) error {
	return a.change(ctx, options, sink, "clean")
}

// Claim lets the machine keep an operation, unless it keeps another operator's.
func (a *Agent) Claim(ctx context.Context, c node.Claim) (out node.Claimed, err error) {
	err = a.ask(ctx, c, &out, "claim")
	return out, err
}

// Release lets the machine forget it.
func (a *Agent) Release(ctx context.Context, o node.Operation) error {
	return a.tell(ctx, o, "release")
}

// KeepRecord replaces the machine's copy of the cluster's record, which is a JSON document.
func (a *Agent) KeepRecord(ctx context.Context, record []byte) error {
	return a.events(ctx, bytes.NewReader(record), event.Discard, "record")
}

// ReplaceOriginal gives a machine of a restored copy the cluster ID of the original.
func (a *Agent) ReplaceOriginal(ctx context.Context, sink event.Sink) error {
	return a.events(ctx, strings.NewReader("{}"), sink, "replace-original")
}

// change runs a command that reads in as JSON and prints events, which go to sink.
func (a *Agent) change(ctx context.Context, in any, sink event.Sink, command string) error {
	text, err := json.Marshal(in)
	if err != nil {
		return err
	}
	return a.events(ctx, bytes.NewReader(text), sink, command)
}

// events runs a verb that prints events. A failure that an event told of is returned in its words.
func (a *Agent) events(ctx context.Context, stdin io.Reader, sink event.Sink, verb ...string) error {
	r, w := io.Pipe()
	var failures []string
	done := make(chan error, 1)
	go func() {
		defer exit.OnPanic()
		err := event.Decode(r, event.SinkFunc(func(e event.Event) {
			e.Node, e.Stage = "", "" // whoever asked knows them: a machine does not speak for others
			if e.Kind == event.Failed {
				failures = append(failures, describe(e))
			}
			sink.Emit(e)
		}))
		r.CloseWithError(err)
		done <- err
	}()
	err := a.call(ctx, stdin, w, verb...)
	w.Close()
	decodeErr := <-done
	if err == nil {
		return decodeErr
	}
	if run, ok := asRunError(err); ok && len(failures) > 0 {
		return fmt.Errorf("%s: %s", run.Host, failures[0])
	}
	return err
}

func describe(e event.Event) string {
	if e.Subject == "" {
		return e.Message
	}
	return e.Subject + ": " + e.Message
}

func asRunError(err error) (*host.RunError, bool) {
	var run *host.RunError
	ok := errors.As(err, &run)
	return run, ok
}

// AdoptNetwork makes the machine use Slipway's pod network where another's comes first.
func (a *Agent) AdoptNetwork(ctx context.Context, sink event.Sink) error {
	return a.events(ctx, strings.NewReader("{}"), sink, "network")
}

// DeleteSparedImages deletes the images that the machine's last State has spared.
func (a *Agent) DeleteSparedImages(ctx context.Context, sink event.Sink) error {
	return a.events(ctx, bytes.NewReader(nil), sink, "delete-images")
}

// LoadImages makes the machine hold images that Send has brought there.
func (a *Agent) LoadImages(ctx context.Context, images []node.Image, sink event.Sink) error {
	return a.change(ctx, images, sink, "load-images")
}

// Images lists the images that the machine holds.
func (a *Agent) Images(ctx context.Context) (held []node.HeldImage, err error) {
	err = a.ask(ctx, struct{}{}, &held, "images")
	return held, err
}

// RemoveImages makes the machine forget images by their names.
func (a *Agent) RemoveImages(ctx context.Context, refs []string, sink event.Sink) error {
	return a.change(ctx, refs, sink, "remove-images")
}

// Archives lists the archives in a folder of the machine, as backup.Catalogue gives them, into the list that out points to.
func (a *Agent) Archives(ctx context.Context, folder string, out any) error {
	return a.ask(ctx, folder, out, "archives")
}
