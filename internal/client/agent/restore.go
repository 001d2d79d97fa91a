package agent

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"io"

	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/node"
)

// Halt stops static pods, and leaves them stopped; its events go to sink as they happen.
func (a *Agent) Halt(ctx context.Context, h node.Halt, sink event.Sink) error {
	return a.change(ctx, h, sink, "halt")
}

// EtcdOrigin tells which data etcd has on the machine.
func (a *Agent) EtcdOrigin(ctx context.Context) (node.EtcdOrigin, error) {
	var out node.EtcdOrigin
	err := a.ask(ctx, struct{}{}, &out, "etcd-origin")
	return out, err
}

// RestoreEtcd makes etcd's data on the machine out of the snapshot that write gives.
func (a *Agent) RestoreEtcd(ctx context.Context, s node.EtcdRestore, write func(io.Writer) error, sink event.Sink) error {
	text, err := json.Marshal(s)
	if err != nil {
		return err
	}
	r, w := io.Pipe()
	var failed error
	done := make(chan struct{})
	go func() {
		defer exit.OnPanic()
		failed = write(w)
		w.CloseWithError(failed)
		close(done)
	}()
	err = a.events(ctx, io.MultiReader(bytes.NewReader(text), r), sink, "etcd-restore")
	r.CloseWithError(errStopped)
	<-done
	if failed != nil && !errors.Is(failed, errStopped) { // why the machine got no more
		return failed
	}
	return err
}

// CheckEtcd finds out whether etcd can start from the data on the machine, and what is in it.
func (a *Agent) CheckEtcd(ctx context.Context) (node.EtcdCheck, error) {
	var out node.EtcdCheck
	err := a.ask(ctx, struct{}{}, &out, "etcd-check")
	return out, err
}

// SnapshotEtcd writes a snapshot of all that the machine's etcd member has.
func (a *Agent) SnapshotEtcd(ctx context.Context, to io.Writer) error {
	return a.call(ctx, nil, to, "etcd-snapshot")
}

// RecoverEtcd makes the machine's etcd member the only one of its cluster.
func (a *Agent) RecoverEtcd(ctx context.Context, v node.EtcdRecovery, sink event.Sink) error {
	return a.change(ctx, v, sink, "etcd-recover")
}

// MoveEtcdDataAside renames the data directory of the machine's etcd member, and returns the new path. It returns ""
// if there is no data. The caller must have stopped etcd.
func (a *Agent) MoveEtcdDataAside(ctx context.Context) (path string, err error) {
	err = a.ask(ctx, struct{}{}, &path, "etcd-move-aside")
	return path, err
}

// RestoreEtcdManifest copies etcd's manifest back from [node.Stopped]. It does nothing if etcd has a manifest, or if
// none was moved there.
func (a *Agent) RestoreEtcdManifest(ctx context.Context) error {
	return a.tell(ctx, struct{}{}, "etcd-restore-manifest")
}

// RestartKubelet restarts the machine's kubelet, or starts it if it is stopped.
func (a *Agent) RestartKubelet(ctx context.Context) error {
	return a.tell(ctx, struct{}{}, "restart-kubelet")
}

var errStopped = errors.New("the machine stopped reading")
