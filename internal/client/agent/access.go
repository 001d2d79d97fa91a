package agent

import (
	"bytes"
	"context"

	"github.com/slipway/slipway/internal/base/event"
)

// MergeAccessList merges an encoded access list into that of a control plane, and writes its API server's files. It
// needs no lock, and is idempotent.
func (a *Agent) MergeAccessList(ctx context.Context, list []byte) error {
	return a.events(ctx, bytes.NewReader(list), event.Discard, "merge-access")
}

// RestartAPIServer stops the machine's API server gracefully. It does not wait until the kubelet has started it again.
func (a *Agent) RestartAPIServer(ctx context.Context, sink event.Sink) error {
	return a.change(ctx, struct{}{}, sink, "restart-apiserver")
}
