package snapshots

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"path/filepath"
	"strings"

	"github.com/slipway/slipway/bootstrap/etcd/quorum"
	"github.com/slipway/slipway/bootstrap/reach"
	"github.com/slipway/slipway/components"
	"github.com/slipway/slipway/internal/backup/archive"
	"github.com/slipway/slipway/internal/backup/schedule"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/scratch"
	"github.com/slipway/slipway/internal/bundle/release"
	"github.com/slipway/slipway/internal/check/status"
	"github.com/slipway/slipway/internal/client/agent"
	"github.com/slipway/slipway/internal/client/etcd"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/node/call"
	"github.com/slipway/slipway/pki"
)

// fromMember writes an archive with the data of a running member to path. The caller has judged its quorum.
func fromMember(ctx context.Context, via *reach.Reach, e *quorum.Member, path string, sink event.Sink) (*status.Snapshot, error) {
	name, compared := e.NodeName(), true
	taken, err := create(ctx, via, path, schedule.Source{
		Node: name, Member: e.Conn, WithoutQuorum: true, Sink: sink,
		Uncompared: func(why error) {
			compared = false
			sink.Emit(event.Event{Kind: event.Warning, Node: name,
				Message: "the snapshot is whole by its sum; its data could not be compared with the member's: " + why.Error()})
		},
	})
	if err != nil {
		return nil, err
	}
	taken.Compared = compared
	return taken, nil
}

// FromDisk writes an archive to path, with a snapshot that m makes from the data files of its etcd member. It needs
// neither a running member nor a quorum. The machine checks the snapshot against what etcd reads from the same files.
func FromDisk(ctx context.Context, via *reach.Reach, m *reach.Machine, path string) (*status.Snapshot, error) {
	taken, err := create(ctx, via, path, schedule.Source{
		Node: m.Node.Name, Sink: event.On(via.Sink, "", "snapshot"),
		FromFiles: func(to io.Writer) error { return agent.Download(ctx, m.Agent, call.SnapshotEtcd, call.None{}, to) },
	})
	if err != nil {
		return nil, fmt.Errorf("snapshot of the files of %s: %w", m.Node.Name, err)
	}
	taken.Compared = true
	return taken, nil
}

// create writes an archive with the data of from to path. The rest of the archive comes from the reach, because a
// machine that is damaged, or still kubeadm's, lacks some of the keys.
func create(ctx context.Context, via *reach.Reach, path string, from schedule.Source) (_ *status.Snapshot, err error) {
	from.Cluster = archive.Cluster{Name: via.Cluster.Name, ID: node.OriginalID(via.Certs.ClusterID())}
	from.Kubernetes = cmp.Or(via.Dir.State().Applied.Kubernetes, via.Cluster.Kubernetes)
	from.Slipway, from.Spec, from.DataMayBeOlder = release.CurrentBuild().Version, config.Write(via.Cluster), true
	if from.Files, err = (&components.Input{Cluster: via.Cluster, Certs: via.Certs}).ControlPlaneSecrets(); err != nil {
		return nil, err
	}
	if flagFiles := readFlagFiles(ctx, via, cmp.Or(via.LocalNode, from.Node)); flagFiles != nil {
		from.Files[pki.FlagFilesPath] = flagFiles
	}
	if via.Cluster.Backup != nil {
		if from.Recipients, err = archive.ParseRecipients(strings.Join(via.Cluster.Backup.Recipients, "\n")); err != nil {
			return nil, fmt.Errorf("recipients of the backup block: %w", err)
		}
	}
	m, err := schedule.CreateArchive(ctx, from, path)
	if err != nil {
		return nil, err
	}
	info, err := os.Stat(path)
	if err != nil {
		return nil, err
	}
	return &status.Snapshot{Path: path, Member: from.Node, Bytes: info.Size(), Revision: m.Etcd.Revision,
		Compacted: m.Etcd.CompactRevision, Hash: etcd.Hash{Sum: m.Etcd.HashKV}.String()}, nil
}

// readFlagFiles returns [pki.FlagFilesPath] of the named control plane, or else the reach's. It has the keys
// of an encryption configuration of the operator's. It is nil for a cluster without such files.
func readFlagFiles(ctx context.Context, via *reach.Reach, name string) []byte {
	for _, m := range via.AllControlPlanes() {
		if m.Node.Name != name || m.Host == nil {
			continue
		}
		if files, err := reach.ReadFiles(ctx, m, []string{pki.FlagFilesPath}); err == nil && files[pki.FlagFilesPath] != nil {
			return files[pki.FlagFilesPath]
		}
	}
	return via.Certs.FlagFiles
}

// export writes a plain database to path. take writes the archive from which that comes.
func export(via *reach.Reach, path string, take func(path string) (*status.Snapshot, error)) (_ *status.Snapshot, err error) {
	dir, err := scratch.New(filepath.Dir(path), ".slipway-snapshot-")
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, dir.Remove()) }()
	taken, err := take(dir.Path("snapshot" + schedule.Extension))
	if err != nil {
		return nil, err
	}
	a, err := openArchive(via, taken.Path)
	if err != nil {
		return nil, err
	}
	defer a.Close() // read only
	taken.Path, taken.Bytes = path, a.Manifest().Snapshot.Size
	return taken, a.ExtractSnapshot(path, math.MaxInt64)
}

// openArchive checks the archive at path, and decrypts it with the cluster's keys. The caller closes it.
func openArchive(via *reach.Reach, path string) (*archive.Archive, error) {
	a, err := archive.Open(path)
	if err != nil {
		return nil, err
	}
	if _, err := a.Unlock(via.Certs.BackupIdentities()...); err != nil {
		return nil, errors.Join(err, a.Close())
	}
	return a, nil
}
