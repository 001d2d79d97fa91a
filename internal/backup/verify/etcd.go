package verify

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/slipway/slipway/internal/client/etcd"
)

// The temporary etcd listens only on Unix sockets in its private directory. etcd requires a host and a port in each
// URL, and uses both as the socket's name.
const (
	clientSocket = "client:1"
	peerSocket   = "peer:1"
	clientURL    = "unix://" + clientSocket
	peerURL      = "unix://" + peerSocket
)

// serve restores the snapshot with etcdutl and reads it back through etcd and, with the keys or without, an API server.
func (r *run) serve(ctx context.Context) (err error) {
	if err := r.etcdutl(ctx); err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	began := time.Now()
	server, err := r.start(ctx, "etcd", "etcd",
		"--name=proof", "--data-dir="+r.dir.Path("data"),
		"--listen-client-urls="+clientURL, "--advertise-client-urls="+clientURL,
		"--listen-peer-urls="+peerURL, "--initial-advertise-peer-urls="+peerURL, "--initial-cluster=proof="+peerURL,
		"--unsafe-no-fsync", "--log-level=warn", "--quota-backend-bytes=-1", // none: whatever was restored must have room
	)
	if err != nil {
		return err
	}
	defer server.stop()
	client, err := etcd.ConnectSocket(r.dir.Path(clientSocket))
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, client.Close()) }()
	if err := r.await(ctx, server, "the restored etcd answers", client.CheckHealthy); err != nil {
		return err
	}
	if err := r.compare(ctx, client, began); err != nil {
		return err
	}
	stored, err := client.ListRegistry(ctx, r.report.Manifest.Etcd.Revision)
	if err != nil {
		return err
	}
	r.report.Keys = len(stored.Keys)
	return r.readBack(ctx, stored)
}

// etcdutl restores the snapshot with etcdutl, as an operator would.
func (r *run) etcdutl(ctx context.Context) error {
	began := time.Now()
	said, err := r.command(ctx, "etcd", "etcdutl", "snapshot", "restore", r.dir.Path("snapshot.db"),
		"--name=proof", "--data-dir="+r.dir.Path("data"), "--initial-cluster=proof="+peerURL, "--initial-advertise-peer-urls="+peerURL,
	).CombinedOutput()
	if err != nil {
		return fmt.Errorf("archive %s: etcdutl snapshot restore: %w: %s", r.Path, err, lastLine(said))
	}
	if err := os.Remove(r.dir.Path("snapshot.db")); err != nil { // it takes as much room again
		return err
	}
	r.recordStep("restore the snapshot", "etcdutl snapshot restore", began)
	return nil
}

// compare checks that the restored data has the hash that the manifest records.
func (r *run) compare(ctx context.Context, client *etcd.Client, began time.Time) error {
	was := r.report.Manifest.Etcd
	own, err := client.HashKV(ctx, was.Revision)
	if err != nil {
		return err
	}
	if own.Sum != was.HashKV || own.Compacted != was.CompactRevision {
		return fmt.Errorf("archive %s: the restored data is not what %s held at revision %d: its hash is %d compacted at %d, expected %d compacted at %d",
			r.Path, r.report.Manifest.Node, was.Revision, own.Sum, own.Compacted, was.HashKV, was.CompactRevision)
	}
	status, err := client.Status(ctx)
	if err != nil {
		return err
	}
	r.recordStep("run etcd "+status.Version, fmt.Sprintf("at revision %d its data has the hash %d, as on %s", was.Revision, own.Sum, r.report.Manifest.Node), began)
	return nil
}
