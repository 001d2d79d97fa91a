// Package server answers the calls of package call on the machine that this process runs on.
package server

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"

	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/node/call"
	"github.com/slipway/slipway/internal/node/inventory"
	"github.com/slipway/slipway/internal/node/machine"
)

// Handler answers one call. [Query], [Task] and [Stream] make one, from a function that has the types of the call.
type Handler struct {
	call.Spec
	// Run reads the request, acts on m and writes the answer. It does not check the owner: use [Handler.Serve].
	Run func(ctx context.Context, m machine.Machine, in io.Reader, out io.Writer) error
}

// Serve answers one request on m. getenv returns the variables in which the request names its owner and its operation.
// Unless the call is for any owner, Serve refuses a request that does not name the cluster and the node of m.
func (h Handler) Serve(ctx context.Context, m machine.Machine, getenv func(string) string, in io.Reader, out io.Writer) error {
	if !h.AnyOwner {
		if err := checkOwner(m, getenv(node.OwnerVariable)); err != nil {
			return err
		}
	}
	m.Operation = getenv(node.OperationVariable)
	return h.Run(ctx, m, in, out)
}

func checkOwner(m machine.Machine, named string) error {
	var request node.Owner
	if err := json.Unmarshal([]byte(cmp.Or(named, "{}")), &request); err != nil {
		return fmt.Errorf("read %s: %w", node.OwnerVariable, err)
	}
	inv, err := inventory.Read(m)
	if err != nil {
		return err
	}
	return inv.Owner().Admit(request)
}

// Stream returns the handler of c, which lets write produce the answer.
func Stream[In any](c call.Stream[In], write func(context.Context, machine.Machine, In, io.Writer) error) Handler {
	return Handler{call.Spec(c), func(ctx context.Context, m machine.Machine, in io.Reader, out io.Writer) error {
		request, err := call.Decode[In](in)
		if err != nil {
			return err
		}
		return write(ctx, m, request, out)
	}}
}

// Query returns the handler of c, which prints the result of answer as JSON.
func Query[In, Out any](c call.Query[In, Out], answer func(context.Context, machine.Machine, In) (Out, error)) Handler {
	return Stream(call.Stream[In](c), func(ctx context.Context, m machine.Machine, request In, out io.Writer) error {
		value, err := answer(ctx, m, request)
		if err != nil {
			return err
		}
		return json.NewEncoder(out).Encode(value)
	})
}

// Task returns the handler of c, which prints the events of change. An error becomes the last event.
func Task[In any](c call.Task[In], change func(context.Context, machine.Machine, In) error) Handler {
	return Stream(call.Stream[In](c), func(ctx context.Context, m machine.Machine, request In, out io.Writer) error {
		m.Sink = event.NewEncoder(out)
		err := change(ctx, m, request)
		if err != nil {
			m.Emit(event.Event{Kind: event.Failed, Message: err.Error()})
		}
		return err
	})
}

// withProgress makes the handler of a query print events of progress before its answer.
func withProgress(h Handler) Handler {
	return Handler{h.Spec, func(ctx context.Context, m machine.Machine, in io.Reader, out io.Writer) error {
		events := event.NewEncoder(out)
		m.Sink = event.SinkFunc(func(e event.Event) {
			if e.Kind == event.Progress {
				events.Emit(e)
			}
		})
		return h.Run(ctx, m, in, out)
	}}
}
