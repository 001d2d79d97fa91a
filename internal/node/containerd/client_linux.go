// Package containerd is a client for the machine's containerd. It lists, imports, verifies and removes images, and
// locates their layers.
package containerd

import (
	"context"
	"errors"
	"fmt"
	"time"

	leasesapi "github.com/containerd/containerd/api/services/leases/v1"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	runtimeapi "k8s.io/cri-api/pkg/apis/runtime/v1"

	"github.com/slipway/slipway/internal/node/machine"
)

const (
	// Socket is the path of containerd's API socket.
	Socket = "/run/containerd/containerd.sock"
	// Namespace is the containerd namespace that the kubelet uses.
	Namespace = "k8s.io"
	// pinned keeps the kubelet's garbage collection away from images that cannot be pulled again.
	// https://github.com/containerd/containerd/blob/v2.4.2/internal/cri/labels/labels.go
	pinnedLabel, pinnedValue = "io.cri-containerd.pinned", "pinned"
	// snapshotLabel, with the snapshotter's name after it, links an image's configuration to its
	// unpacked layers. https://github.com/containerd/containerd/blob/v2.4.2/docs/garbage-collection.md
	snapshotLabel = "containerd.io/gc.ref.snapshot."
	snapshotter   = "overlayfs" // CRI's, as in the configuration that we write
)

// Client is a connection to the machine's containerd.
type Client struct{ conn *grpc.ClientConn }

// Dial returns a client for the machine's containerd. It does not connect: if containerd is down, the first call fails
// with the gRPC code Unavailable.
func Dial(m machine.Machine) (Client, error) {
	conn, err := grpc.NewClient("unix://"+m.Path(Socket), grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		return Client{}, fmt.Errorf("containerd: %w", err)
	}
	return Client{conn}, nil
}

// Close ends the connection.
func (c Client) Close() { _ = c.conn.Close() }

// CRI returns the CRI runtime service, through which the kubelet runs pods.
func (c Client) CRI() runtimeapi.RuntimeServiceClient {
	return runtimeapi.NewRuntimeServiceClient(c.conn)
}

// scope is ctx for calls in the kubelet's namespace.
func (c Client) scope(ctx context.Context) context.Context {
	return metadata.AppendToOutgoingContext(ctx, "containerd-namespace", Namespace)
}

// call is a context for one short exchange in the kubelet's namespace.
func (c Client) call(ctx context.Context) (context.Context, context.CancelFunc) {
	return context.WithTimeout(c.scope(ctx), 10*time.Second)
}

const (
	leaseID = "slipway"
	// leaseLife is how long containerd keeps what a killed import has left, unless another import ends it before.
	leaseLife = 24 * time.Hour
	// https://github.com/containerd/containerd/blob/v2.4.2/docs/garbage-collection.md
	expireLabel = "containerd.io/gc.expire"
)

// lease protects everything created under the returned context from garbage collection until end is called. It first
// collects what a killed import has left. The machine's lock ensures that no other import runs.
func (c Client) lease(ctx context.Context) (leased context.Context, end func() error, err error) {
	leases := leasesapi.NewLeasesClient(c.conn)
	ctx = c.scope(ctx)
	remove := func(ctx context.Context, wait bool) error {
		_, err := leases.Delete(ctx, &leasesapi.DeleteRequest{ID: leaseID, Sync: wait})
		if status.Code(err) == codes.NotFound {
			return nil
		}
		return err
	}
	if err := remove(ctx, true); err != nil {
		return nil, nil, fmt.Errorf("end the lease of an earlier import: %w", err)
	}
	expires := time.Now().Add(leaseLife).Format(time.RFC3339)
	if _, err := leases.Create(ctx, &leasesapi.CreateRequest{ID: leaseID, Labels: map[string]string{expireLabel: expires}}); err != nil {
		return nil, nil, fmt.Errorf("take a lease of containerd: %w", err)
	}
	end = func() error {
		// Also when the run has been cancelled.
		return remove(context.WithoutCancel(ctx), false)
	}
	return metadata.AppendToOutgoingContext(ctx, "containerd-lease", leaseID), end, nil
}

// underLease calls do under a lease.
func (c Client) underLease(ctx context.Context, do func(context.Context) error) error {
	leased, end, err := c.lease(ctx)
	if err != nil {
		return err
	}
	return errors.Join(do(leased), end())
}

// collectGarbage waits until containerd has deleted what nothing refers to. Its API does that only when a lease ends.
func (c Client) collectGarbage(ctx context.Context) error {
	const id = leaseID + "-collect"
	leases := leasesapi.NewLeasesClient(c.conn)
	_, err := leases.Create(ctx, &leasesapi.CreateRequest{ID: id})
	if err == nil || status.Code(err) == codes.AlreadyExists {
		_, err = leases.Delete(ctx, &leasesapi.DeleteRequest{ID: id, Sync: true})
	}
	if err != nil {
		return fmt.Errorf("have containerd collect its garbage: %w", err)
	}
	return nil
}
