package fleet

import (
	"context"
	"errors"
	"strconv"
	"strings"
	"time"

	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/client/host"
)

// loggingHost is a [host.Host] that emits an event for each command: its arguments, which hold no secrets, its exit
// status and its duration. The command's input and output are in no event.
//
// Its methods have a pointer receiver, because callers compare hosts and a sink may not be comparable.
type loggingHost struct {
	host.Host
	node string
	sink event.Sink
}

func (r *loggingHost) Run(ctx context.Context, c host.Command) error {
	began := time.Now()
	err := r.Host.Run(ctx, c)
	r.sink.Emit(event.Event{
		Kind: event.Ran, Node: r.node, Subject: strings.Join(c.Args, " "), Message: outcome(err),
		Seconds: time.Since(began).Seconds(),
	})
	return err
}

func outcome(err error) string {
	failed := new(host.RunError)
	switch {
	case err == nil:
		return "exit status 0"
	case errors.As(err, &failed):
		return "exit status " + strconv.Itoa(failed.Status) // its output may hold secrets
	}
	return err.Error() // it did not run to its end
}
