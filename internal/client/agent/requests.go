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

// GatherFacts returns the machine's operating system, hardware, network and cluster membership, with the additional checks in
// ask.
func (a *Agent) GatherFacts(ctx context.Context, ask node.FactsRequest) (node.Facts, error) {
	var facts node.Facts
	err := a.request(ctx, ask, &facts, "facts")
	return facts, err
}

// Observe returns the machine's facts and whether it still matches its last applied state. It needs one round trip if
// the machine has the binary and the most common architecture.
func (a *Agent) Observe(ctx context.Context, ask node.FactsRequest) (seen node.Observation, err error) {
	likely, err := a.binaries.likely()
	if err != nil {
		return seen, err
	}
	path, err := likely.InstallPath()
	if err != nil {
		return seen, err
	}
	hopeful := &Agent{Host: a.Host, Owner: a.Owner, Operation: a.Operation, IdleTimeout: a.IdleTimeout, installedPath: path}
	err = hopeful.request(ctx, ask, &seen, "observe")
	if _, failed := asRunError(err); failed { // shells and sudo tell of a missing program in different ways
		err = a.request(ctx, ask, &seen, "observe")
	}
	return seen, err
}

// Vitals returns the health of the machine: services, static pods, resource usage and network. volumes is the directory
// of local volumes, or "".
func (a *Agent) Vitals(ctx context.Context, volumes string) (v node.Vitals, err error) {
	err = a.request(ctx, volumes, &v, "vitals")
	return v, err
}

// Ping measures the path MTU from the machine to an address: the largest packet that is answered, up to ping.Size.
func (a *Agent) Ping(ctx context.Context, ping node.PingRequest) (node.PingResult, error) {
	var pong node.PingResult
	err := a.request(ctx, ping, &pong, "ping")
	return pong, err
}

// Probe tests whether a Service, DNS and other pods can be reached from the machine or from one of its pods.
func (a *Agent) Probe(ctx context.Context, probe node.ProbeRequest) (found node.ProbeResult, err error) {
	err = a.request(ctx, probe, &found, "probe")
	return found, err
}

// DeleteStaleConntrack deletes the conntrack entries of TCP connections to the Service range that began before kube-proxy
// had rules. It returns how many it deleted.
func (a *Agent) DeleteStaleConntrack(ctx context.Context, services netip.Prefix) (n uint, err error) {
	err = a.request(ctx, services, &n, "forget-untranslated")
	return n, err
}

// Diff returns the changes that [Agent.Converge] would make for s. It changes nothing.
func (a *Agent) Diff(ctx context.Context, s node.State) ([]node.Change, error) {
	var changes []node.Change
	err := a.request(ctx, s, &changes, "diff")
	return changes, err
}

// Converge changes the machine until it matches s. Events go to sink. It is idempotent: after an interruption, call it
// again.
func (a *Agent) Converge(ctx context.Context, s node.State, sink event.Sink) error {
	return a.change(ctx, s, sink, "converge")
}

// Revert converges the machine to its last complete state, which undoes the partial states applied since. Events go to
// sink.
func (a *Agent) Revert(ctx context.Context, sink event.Sink) error {
	return a.events(ctx, bytes.NewReader(nil), sink, "revert")
}

// WaitForStaticPods waits until the machine runs the wanted versions of its static pods, and returns those that do not. A timeout
// is not an error: see [node.WaitResult.Err].
func (a *Agent) WaitForStaticPods(ctx context.Context, pods node.WaitRequest) (node.WaitResult, error) {
	var found node.WaitResult
	err := a.request(ctx, pods, &found, "await")
	return found, err
}

// YieldAddress makes the machine give up the control plane's virtual IP address for the duration in y, and waits until the
// address is gone. A duration of 0 lets the machine take it again.
func (a *Agent) YieldAddress(ctx context.Context, y node.YieldRequest) error {
	return a.send(ctx, y, "yield")
}

// Clean removes the cluster and everything that Slipway installed from the machine, the slipway binary last. Events go
// to sink.
func (a *Agent) Clean(ctx context.Context, options node.CleanRequest, sink event.Sink) error {
	return a.change(ctx, options, sink, "clean")
}

// ClaimOperation records an operation on the machine, so that no other operator can change it. If another operator's is
// recorded, the result names that one.
func (a *Agent) ClaimOperation(ctx context.Context, c node.ClaimRequest) (out node.ClaimResult, err error) {
	err = a.request(ctx, c, &out, "claim")
	return out, err
}

// ReleaseOperation deletes the operation that [Agent.ClaimOperation] recorded, unless another operator has replaced it.
func (a *Agent) ReleaseOperation(ctx context.Context, o node.Operation) error {
	return a.send(ctx, o, "release")
}

// WriteRecord replaces the machine's copy of the JSON record of what was applied to the cluster.
func (a *Agent) WriteRecord(ctx context.Context, record []byte) error {
	return a.events(ctx, bytes.NewReader(record), event.Discard, "record")
}

// AdoptOriginalID changes the cluster ID on a machine of a restored copy to the ID of the original cluster.
func (a *Agent) AdoptOriginalID(ctx context.Context, sink event.Sink) error {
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

// events runs a command that prints events, and passes them to sink. If the command fails, the error has the message of
// its first failure event.
func (a *Agent) events(ctx context.Context, stdin io.Reader, sink event.Sink, verb ...string) error {
	r, w := io.Pipe()
	var failures []string
	done := make(chan error, 1)
	go func() {
		defer exit.OnPanic()
		err := event.Decode(r, event.SinkFunc(func(e event.Event) {
			if e.Kind == event.Step { // only the operator's process runs steps
				return
			}
			e.Node, e.Nodes, e.Stage = "", nil, "" // the caller sets them: a machine must not speak for others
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

// AdoptNetwork disables other CNI configurations on the machine, so that new pods use Slipway's pod network. Running
// pods keep their addresses.
func (a *Agent) AdoptNetwork(ctx context.Context, sink event.Sink) error {
	return a.events(ctx, strings.NewReader("{}"), sink, "network")
}
