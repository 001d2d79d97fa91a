package containerd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	contentapi "github.com/containerd/containerd/api/services/content/v1"
	"github.com/opencontainers/go-digest"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/node/machine"
)

// The parts of containerd's store.
const (
	// Database lists images, containers and content, and the names of snapshots.
	Database = layout.Containerd + "/io.containerd.metadata.v1.bolt/meta.db"
	// SnapshotsDatabase says which directory in Snapshots each snapshot has.
	SnapshotsDatabase = snapshotterDir + "/metadata.db"
	// Snapshots holds unpacked layers, and the files that containers have written.
	Snapshots = snapshotterDir + "/snapshots"
	// Blobs holds manifests, configurations and packed layers.
	Blobs = contentDir + "/blobs"

	snapshotterDir = layout.Containerd + "/io.containerd.snapshotter.v1." + snapshotter
)

// FindDamage returns the first file that contradicts the [Database] of a containerd that runs: the manifest or the
// configuration of an image, an unpacked layer that lacks files, or the [SnapshotsDatabase]. containerd takes such an image
// for whole, so that neither a pull nor an import repairs it. FindDamage returns nothing if containerd is down.
func FindDamage(ctx context.Context, m machine.Machine) ([]node.Damage, error) {
	c, err := Dial(m)
	if err != nil {
		return nil, err
	}
	defer c.Close()
	ctx, cancel := c.call(ctx)
	defer cancel()
	content := contentapi.NewContentClient(c.conn)
	list, err := content.List(ctx, &contentapi.ListContentRequest{})
	for err == nil {
		var page *contentapi.ListContentResponse
		page, err = list.Recv()
		for _, info := range page.GetInfo() {
			found := c.checkContent(ctx, m, info)
			if found == nil {
				continue
			}
			// The image may have been removed meanwhile.
			if _, err := content.Info(ctx, &contentapi.InfoRequest{Digest: info.Digest}); err == nil {
				return []node.Damage{*found}, nil
			}
		}
	}
	if errors.Is(err, io.EOF) || status.Code(err) == codes.Unavailable {
		return nil, nil
	}
	return nil, fmt.Errorf("ask containerd for its content: %w", err)
}

// checkContent checks a blob that refers to others, and the snapshot that it refers to. Packed layers are large, and
// containers do not need them.
func (c Client) checkContent(ctx context.Context, m machine.Machine, info *contentapi.Info) *node.Damage {
	refers := false
	for label := range info.Labels {
		refers = refers || strings.HasPrefix(label, "containerd.io/gc.ref.")
	}
	if !refers || digest.Digest(info.Digest).Algorithm() != digest.SHA256 {
		return nil
	}
	path := ContentPath(machine.Machine{}, info.Digest)
	text, err := os.ReadFile(m.Path(path))
	if err != nil {
		return &node.Damage{Path: path, Why: err.Error()}
	}
	if digest.FromBytes(text).String() != info.Digest {
		return &node.Damage{Path: path, Why: "its content does not match its name"}
	}
	chain := info.Labels[snapshotLabel+snapshotter]
	if chain == "" {
		return nil
	}
	// If the first database lacks the snapshot, too, the error names it. The image is then just not unpacked.
	// https://github.com/containerd/containerd/blob/v2.4.2/core/metadata/snapshot.go
	layers, err := c.statChain(ctx, chain)
	if status.Code(err) == codes.NotFound && !strings.Contains(err.Error(), "sha256:") {
		return &node.Damage{Path: SnapshotsDatabase, Why: "it has lost the snapshot " + chain}
	}
	for _, l := range layers {
		if lost := loss(m, l).files; lost > 0 { // [Verify] repairs files that are still there
			return &node.Damage{Path: l.Labels[upperLabel], Why: fmt.Sprintf("it has lost %d files", lost)}
		}
	}
	return nil
}
