package containerd

import (
	"context"
	"fmt"
	"io/fs"
	"path/filepath"

	snapshotsapi "github.com/containerd/containerd/api/services/snapshots/v1"
	"google.golang.org/protobuf/types/known/fieldmaskpb"

	"github.com/slipway/slipway/internal/node/machine"
)

// extentLabel has the [extent] of a snapshot at the time when its files were known to be right.
const extentLabel, extentFormat = "slipway.dev/extent", "%d files, %d bytes"

// extent is the number and the total size of the regular files in a layer. It shows files that were lost or cut short,
// without reading any.
type extent struct{ files, bytes int64 }

// measure returns the extent of dir. What cannot be read counts as lost.
func measure(dir string) (e extent) {
	_ = filepath.WalkDir(dir, func(_ string, d fs.DirEntry, err error) error { // the function returns no error
		if err == nil && d.Type().IsRegular() {
			if info, err := d.Info(); err == nil {
				e.files, e.bytes = e.files+1, e.bytes+info.Size()
			}
		}
		return nil
	})
	return e
}

// loss returns how much less a snapshot has than its label says. It is zero for a snapshot without the label.
func loss(m machine.Machine, snapshot *snapshotsapi.Info) extent {
	var was extent
	dir := snapshot.GetLabels()[upperLabel]
	if _, err := fmt.Sscanf(snapshot.GetLabels()[extentLabel], extentFormat, &was.files, &was.bytes); err != nil || dir == "" {
		return extent{}
	}
	is := measure(m.Path(dir))
	return extent{max(0, was.files-is.files), max(0, was.bytes-is.bytes)}
}

// isVerified reports whether a snapshot has reached the disk, and has lost nothing since.
func isVerified(m machine.Machine, snapshot *snapshotsapi.Info) bool {
	return snapshot.GetLabels()[syncedLabel] != "" && loss(m, snapshot) == extent{}
}

// markVerified records that the files of a snapshot are right, and on the disk.
func (c Client) markVerified(ctx context.Context, m machine.Machine, chain string) error {
	snapshots := snapshotsapi.NewSnapshotsClient(c.conn)
	stat, err := snapshots.Stat(ctx, &snapshotsapi.StatSnapshotRequest{Snapshotter: snapshotter, Key: chain})
	if err != nil {
		return err
	}
	labels := map[string]string{syncedLabel: "true"}
	if dir := stat.Info.GetLabels()[upperLabel]; dir != "" { // only Slipway's configuration makes containerd tell
		e := measure(m.Path(dir))
		labels[extentLabel] = fmt.Sprintf(extentFormat, e.files, e.bytes)
	}
	_, err = snapshots.Update(ctx, &snapshotsapi.UpdateSnapshotRequest{Snapshotter: snapshotter,
		Info:       &snapshotsapi.Info{Name: chain, Labels: labels},
		UpdateMask: &fieldmaskpb.FieldMask{Paths: []string{"labels." + syncedLabel, "labels." + extentLabel}}})
	return err
}

// statChain returns the snapshot chain, and all its parents.
func (c Client) statChain(ctx context.Context, chain string) (all []*snapshotsapi.Info, err error) {
	for chain != "" {
		stat, err := snapshotsapi.NewSnapshotsClient(c.conn).Stat(ctx, &snapshotsapi.StatSnapshotRequest{Snapshotter: snapshotter, Key: chain})
		if err != nil {
			return nil, err
		}
		all, chain = append(all, stat.Info), stat.Info.GetParent()
	}
	return all, nil
}
