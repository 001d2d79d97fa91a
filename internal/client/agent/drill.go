package agent

import (
	"bytes"
	"context"
	"encoding/json"
	"io"

	"github.com/slipway/slipway/internal/node"
)

// KillPrograms sends SIGKILL to the processes in the machine's static pods that run one of the programs. It fails if there are none.
// Drills use it.
func (a *Agent) KillPrograms(ctx context.Context, programs ...string) error {
	var killed node.KillResult
	return a.request(ctx, node.KillRequest{Programs: programs}, &killed, "kill")
}

// Isolate cuts the machine off from the network for the duration in s. SSH connections from the peer in s keep working.
// Drills use it.
func (a *Agent) Isolate(ctx context.Context, s node.IsolateRequest) error {
	return a.send(ctx, s, "sever")
}

// EtcdDisk returns the size and the free space of the file system that holds etcd's data.
func (a *Agent) EtcdDisk(ctx context.Context) (node.EtcdDisk, error) {
	var out node.EtcdDisk
	err := a.request(ctx, struct{}{}, &out, "disk")
	return out, err
}

// FillEtcdDisk fills the file system that holds etcd's data for the duration in f. Drills use it.
func (a *Agent) FillEtcdDisk(ctx context.Context, f node.FillRequest) error {
	return a.send(ctx, f, "fill")
}

// EndFaults undoes [Agent.Isolate] and [Agent.FillEtcdDisk] before their duration is over.
func (a *Agent) EndFaults(ctx context.Context) error { return a.send(ctx, struct{}{}, "mend") }

// send runs a command that reads one JSON document, and discards its output.
func (a *Agent) send(ctx context.Context, in any, verb string) error {
	text, err := json.Marshal(in)
	if err != nil {
		return err
	}
	return a.call(ctx, bytes.NewReader(text), io.Discard, verb)
}
