// Package agent puts the slipway binary on a machine and talks to it there: states and blobs go in,
// changes and events come out. It knows no local from remote; a host.Host does.
package agent

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/client/host"
	"github.com/slipway/slipway/internal/node"
)

// Dir is where the binary lies on a machine, named by its digest.
const Dir = layout.Home + "/bin"

// Agent is the slipway binary on one machine. Safe for concurrent use.
type Agent struct {
	Host host.Host

	// Owner returns the cluster and the node that requests name. A machine that is in a cluster refuses changes without them.
	Owner func() node.Owner
	// Operation is that as part of which the machine is changed; nil for none.
	Operation func() node.Operation

	Peer Peer
	// Patience is how long a call may show no progress; 0 for ever.
	Patience time.Duration

	binary Binary
	push   sync.Mutex
	pushed string // where the binary lies on the machine; "" until it is known to be there
}

// New is the agent that b will be on h. Nothing is sent before the first call needs it.
func New(h host.Host, b Binary) *Agent {
	return &Agent{Host: h, binary: b, Peer: Peer{Peers: NewPeers(), Sink: event.Discard}}
}

// call runs one hidden verb on the machine. The binary is sent first if the machine lacks it.
func (a *Agent) call(ctx context.Context, stdin io.Reader, stdout io.Writer, verb ...string) error {
	program, err := a.ensure(ctx)
	if err != nil {
		return err
	}
	args := append([]string{program, "node"}, verb...)
	request := map[string]any{}
	if a.Owner != nil {
		request[node.OwnerVariable] = a.Owner()
	}
	if a.Operation != nil {
		request[node.OperationVariable] = a.Operation()
	}
	for _, name := range slices.Sorted(maps.Keys(request)) {
		text, err := json.Marshal(request[name])
		if err != nil {
			return err
		}
		args = slices.Insert(args, 0, name+"="+string(text))
	}
	if len(request) > 0 {
		args = slices.Insert(args, 0, "env")
	}
	return a.run(ctx, host.Command{Args: args, Stdin: stdin, Stdout: stdout, Root: true})
}

// ask runs a verb whose input and output are one JSON document each.
func (a *Agent) ask(ctx context.Context, in, out any, verb ...string) error {
	text, err := json.Marshal(in)
	if err != nil {
		return err
	}
	var answer host.Answer
	if err := a.call(ctx, bytes.NewReader(text), &answer, verb...); err != nil {
		return err
	}
	if err := json.Unmarshal(answer.Bytes(), out); err != nil {
		return fmt.Errorf("%s: answer to %q: %w", a.Host, verb[0], err)
	}
	return nil
}

// Path is where the binary lies on the machine, once a call has sent it.
func (a *Agent) Path() (string, error) { return a.binary.Installed() }
