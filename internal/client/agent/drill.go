package agent

import (
	"bytes"
	"context"
	"encoding/json"
	"io"

	"github.com/slipway/slipway/internal/node"
)

// Kill sends SIGKILL to the processes in the machine's pods that run one of the programs. It fails if there are none.
// Drills use it.
func (a *Agent) Kill(ctx context.Context, programs ...string) error {
	var killed node.Killed
	return a.request(ctx, node.Kill{Programs: programs}, &killed, "kill")
}

// Sever cuts the machine off from the network for the duration in s. SSH connections from the peer in s keep working.
// Drills use it.
func (a *Agent) Sever(ctx context.Context, s node.Sever) error { return a.send(ctx, s, "sever") }

// Disk returns the size and the free space of the file system that holds etcd's data.
func (a *Agent) Disk(ctx context.Context) (node.Disk, error) {
	var out node.Disk
	err := a.request(ctx, struct{}{}, &out, "disk")
	return out, err
}

// Fill fills the file system that holds etcd's data for the duration in f. Drills use it.
func (a *Agent) Fill(ctx context.Context, f node.Fill) error { return a.send(ctx, f, "fill") }

// Mend undoes [Agent.Sever] and [Agent.Fill] before their duration is over.
func (a *Agent) Mend(ctx context.Context) error { return a.send(ctx, struct{}{}, "mend") }

// send runs a command that reads one JSON document, and discards its output.
func (a *Agent) send(ctx context.Context, in any, verb string) error {
	text, err := json.Marshal(in)
	if err != nil {
		return err
	}
	return a.call(ctx, bytes.NewReader(text), io.Discard, verb)
}
