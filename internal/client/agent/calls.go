package agent

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"

	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/base/pipe"
	"github.com/slipway/slipway/internal/client/host"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/node/call"
)

// Ask makes a call on a's machine, and returns its answer.
func Ask[In, Out any](ctx context.Context, a *Agent, c call.Query[In, Out], request In) (answer Out, _ error) {
	var out host.LimitedBuffer
	err := retryIfDamaged(request, func() error {
		out = host.LimitedBuffer{Limit: c.MaxAnswer}
		return a.call(ctx, c.Name, request, &out)
	})
	if err != nil {
		return answer, err
	}
	if err := json.Unmarshal(out.Bytes(), &answer); err != nil {
		return answer, fmt.Errorf("%s: answer to %q: %w", a.Host, c.Name, err)
	}
	return answer, nil
}

// retryIfDamaged calls ask again if it has replaced a damaged binary, and the request can be sent twice.
func retryIfDamaged(request any, ask func() error) error {
	err := ask()
	if errors.Is(err, errWasDamaged) && !call.IsUpload(request) {
		return ask()
	}
	return err
}

// AskWithProgress is [Ask] for a query that takes long. sink gets the progress that precedes the answer.
func AskWithProgress[In, Out any](ctx context.Context, a *Agent, c call.Query[In, Out], request In, sink event.Sink) (answer Out, _ error) {
	const mostOutput = 16 << 20
	read := func(out io.Reader) error {
		for lines := json.NewDecoder(io.LimitReader(out, mostOutput)); ; {
			var line json.RawMessage
			if err := lines.Decode(&line); err != nil {
				return fmt.Errorf("%s: answer to %q: %w", a.Host, c.Name, err)
			}
			var e event.Event
			if json.Unmarshal(line, &e) != nil || e.Kind != event.Progress {
				_, err := io.Copy(io.Discard, out) // until the command has ended
				return cmp.Or(err, json.Unmarshal(line, &answer))
			}
			sink.Emit(event.Event{Kind: event.Progress, Subject: e.Subject, Done: e.Done, Total: e.Total})
		}
	}
	err := retryIfDamaged(request, func() error {
		return pipe.Run(func(out io.Writer) error { return a.call(ctx, c.Name, request, out) }, read)
	})
	return answer, err
}

// Download makes a call on a's machine, and streams its answer into to.
func Download[In any](ctx context.Context, a *Agent, c call.Stream[In], request In, to io.Writer) error {
	return a.call(ctx, c.Name, request, to)
}

// Do runs a task on a's machine, and ignores its events. If the task fails, the error is a [host.RunError].
func Do[In any](ctx context.Context, a *Agent, c call.Task[In], request In) error {
	return a.call(ctx, c.Name, request, io.Discard)
}

// Run runs a task on a's machine, and passes its events to sink. If the task fails, the error has the message of its
// first failure event.
func Run[In any](ctx context.Context, a *Agent, c call.Task[In], request In, sink event.Sink) error {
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
	err := a.call(ctx, c.Name, request, w)
	w.Close()
	decodeErr := <-done
	if err == nil {
		return decodeErr
	}
	if run, ok := asRunError(err); ok && len(failures) > 0 {
		return exit.New(exit.Failed, run.Host+": "+failures[0], host.DiskRemedy(run.Host, failures[0]))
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

// Observe makes [call.Observe] in one round trip, if the machine has the binary and the most common architecture.
func (a *Agent) Observe(ctx context.Context, request node.FactsRequest) (seen node.Observation, err error) {
	likely, err := a.binaries.likely()
	if err != nil {
		return seen, err
	}
	path, err := likely.InstallPath()
	if err != nil {
		return seen, err
	}
	hopeful := &Agent{Host: a.Host, Owner: a.Owner, Operation: a.Operation, IdleTimeout: a.IdleTimeout, installedPath: path}
	seen, err = Ask(ctx, hopeful, call.Observe, request)
	// Shells and sudo tell of a missing program in different ways. An empty one succeeds, and prints nothing.
	if _, failed := asRunError(err); failed || errors.As(err, new(*json.SyntaxError)) {
		return Ask(ctx, a, call.Observe, request)
	}
	return seen, err
}
