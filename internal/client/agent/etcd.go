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

// StopStaticPods stops the static pods in h by moving their manifests aside. They stay stopped. Events go to sink.
func (a *Agent) StopStaticPods(ctx context.Context, h node.StopRequest, sink event.Sink) error {
	return a.change(ctx, h, sink, "halt")
}

// EtcdOrigin reports whether the machine has etcd data, whether etcd runs, and which restore or recovery made the data.
func (a *Agent) EtcdOrigin(ctx context.Context) (node.EtcdOrigin, error) {
	var out node.EtcdOrigin
	err := a.request(ctx, struct{}{}, &out, "etcd-origin")
	return out, err
}

// RestoreEtcd replaces the machine's etcd data with the snapshot that write produces. The old data is moved aside. etcd
// must be stopped.
func (a *Agent) RestoreEtcd(ctx context.Context, s node.EtcdRestoreRequest, write func(io.Writer) error, sink event.Sink) error {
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

// CheckEtcd starts etcd from a copy of the machine's data, and reports whether that works and how recent the data is.
func (a *Agent) CheckEtcd(ctx context.Context) (node.EtcdCheck, error) {
	var out node.EtcdCheck
	err := a.request(ctx, struct{}{}, &out, "etcd-check")
	return out, err
}

// SnapshotEtcd streams a snapshot of the machine's etcd data into to. It works on a copy of the data, so it needs
// neither quorum nor a running member.
func (a *Agent) SnapshotEtcd(ctx context.Context, to io.Writer) error {
	return a.call(ctx, nil, to, "etcd-snapshot")
}

// RecoverEtcd rewrites the machine's etcd data so that its member is the only one of the cluster. etcd must be stopped.
func (a *Agent) RecoverEtcd(ctx context.Context, v node.EtcdRecoverRequest, sink event.Sink) error {
	return a.change(ctx, v, sink, "etcd-recover")
}

// MoveEtcdDataAside renames the data directory of the machine's etcd member, and returns the new path. It returns ""
// if there is no data. The caller must have stopped etcd.
func (a *Agent) MoveEtcdDataAside(ctx context.Context) (path string, err error) {
	err = a.request(ctx, struct{}{}, &path, "etcd-move-aside")
	return path, err
}

// RestoreEtcdManifest copies etcd's manifest back from [node.StoppedManifestsDir]. It does nothing if etcd has a manifest, or if
// none was moved there.
func (a *Agent) RestoreEtcdManifest(ctx context.Context) error {
	return a.send(ctx, struct{}{}, "etcd-restore-manifest")
}

// RestartKubelet restarts the machine's kubelet, or starts it if it is stopped.
func (a *Agent) RestartKubelet(ctx context.Context) error {
	return a.send(ctx, struct{}{}, "restart-kubelet")
}

var errStopped = errors.New("the machine stopped reading")
