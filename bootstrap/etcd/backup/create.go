// Package backup implements the commands that create, list, fetch and read the backup archives of a cluster.
package backup

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/internal/backup/archive"
	"github.com/slipway/slipway/internal/backup/schedule"
	"github.com/slipway/slipway/internal/backup/store"
	"github.com/slipway/slipway/internal/base/durable"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/scratch"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/pki"
)

// Options configures [Create].
type Options struct {
	Path       string              // output file or directory; "" for "backups" in the state directory
	Recipients []archive.Recipient // who can decrypt the cluster's keys in the archive
	Slipway    string              // version of this program
	Force      bool                // overwrite an existing file
	Keep       int                 // how many of the cluster's archives to keep at the destination; 0 keeps all
	Store      store.Store         // if not nil, the archive is uploaded there and Path is ignored
}

// Result describes the archive that [Create] wrote.
type Result struct {
	Path      string           `json:"path"`
	Bytes     int64            `json:"bytes"`
	Seconds   float64          `json:"seconds"`
	Deleted   []string         `json:"deleted,omitempty"` // paths of the older archives that retention deleted
	NotPruned string           `json:"kept,omitempty"`    // why retention deleted nothing although archives were due
	Manifest  archive.Manifest `json:"manifest"`
}

// Create writes a backup archive of the cluster, and then deletes older archives according to [Options.Keep]. It tries
// the etcd followers before the leader, and uses the first control plane that succeeds.
func Create(ctx context.Context, f *fleet.Fleet, how Options) (_ *Result, err error) {
	began := time.Now()
	if err := fleet.RequireCluster(ctx, f); err != nil {
		return nil, err
	}
	name := schedule.ArchiveName(f.Cluster.Name, began, "")
	path, done, err := backupPath(f, how, name)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, done()) }()
	var m archive.Manifest
	err = f.RunStage("backup", func(event.Sink) error {
		var reasons []error
		for _, from := range givers(ctx, f) {
			if m, err = backupOf(ctx, f, from, path, how); err == nil || ctx.Err() != nil {
				return err
			}
			reasons = append(reasons, fleet.NodeError(from.Node.Name, err))
		}
		return fmt.Errorf("no control plane gave a backup: %w", errors.Join(append(reasons, fleet.ConnectErrors(f))...))
	})
	if err != nil {
		return nil, err
	}
	info, err := os.Stat(path)
	if err != nil {
		return nil, err
	}
	made := &Result{Path: path, Bytes: info.Size(), Manifest: m}
	in := store.Dir(filepath.Dir(path))
	if how.Store != nil {
		in, made.Path = how.Store, how.Store.Path(name)
		if err := store.PutVerified(ctx, in, name, path); err != nil {
			return nil, err
		}
	}
	if how.Keep > 0 {
		if made.Deleted, made.NotPruned, err = retain(ctx, f, in, filepath.Base(made.Path), m, how.Keep); err != nil {
			return nil, fmt.Errorf("%s is made, and older archives are not deleted: %w", made.Path, err)
		}
	}
	made.Seconds = time.Since(began).Seconds()
	return made, nil
}

// retain deletes older archives from the store, as far as the cluster's record of verified archives allows. It asks the member that the
// new archive came from.
func retain(ctx context.Context, f *fleet.Fleet, in store.Store, name string, made archive.Manifest, keep int) (deleted []string, kept string, err error) {
	i := slices.IndexFunc(f.Machines, func(m *fleet.Machine) bool { return m.Node.Name == made.Node })
	client, err := f.Machines[i].Etcd()
	if err != nil {
		return nil, "", err
	}
	defer func() { err = errors.Join(err, client.Close()) }()
	h, err := schedule.ReadHistory(ctx, client)
	if err != nil {
		return nil, "", err
	}
	owner, err := schedule.ReadOwner(ctx, client, f.Certs)
	if err != nil {
		return nil, "", err
	}
	files, err := fleet.ReadFiles(ctx, f.Machines[i], []string{node.OperationFile})
	if err != nil {
		return nil, "", err
	}
	proofs := f.Cluster.Backup != nil && f.Cluster.Backup.Verify != ""
	return schedule.Prune(ctx, in, h.Retention(owner, name, keep, proofs).During(files[node.OperationFile]))
}

// backupPath returns the file to write. For an object store this is a temporary file, which done deletes after the upload.
func backupPath(f *fleet.Fleet, how Options, name string) (path string, done func() error, err error) {
	if how.Store == nil {
		path, err = fleet.PrepareOutputPath(f, how.Path, "backups", name, how.Force)
		return path, func() error { return nil }, err
	}
	parent := filepath.Join(f.Dir.Path(), "backups")
	if err := durable.MkdirAll(parent, 0o700); err != nil {
		return "", nil, err
	}
	dir, err := scratch.New(parent, ".slipway-store-")
	if err != nil {
		return "", nil, err
	}
	return dir.Path(name), dir.Remove, nil
}

func backupOf(ctx context.Context, f *fleet.Fleet, m *fleet.Machine, path string, how Options) (_ archive.Manifest, err error) {
	files, err := fleet.ReadFiles(ctx, m, pki.ArchivedPaths())
	if err != nil {
		return archive.Manifest{}, err
	}
	// What runs, which the file may be ahead of; an API server that is down is no reason to have no backup.
	version := f.Cluster.Kubernetes
	if api, err := m.API(); err == nil {
		if runs, err := api.Version(ctx); err == nil {
			version = runs
		}
	}
	client, err := m.Etcd()
	if err != nil {
		return archive.Manifest{}, err
	}
	defer func() { err = errors.Join(err, client.Close()) }()
	return schedule.CreateArchive(ctx, schedule.Source{
		Node: m.Node.Name, Member: client, Cluster: archive.Cluster{Name: f.Cluster.Name, ID: node.OriginalID(f.Certs.ClusterID())}, Certs: f.Certs,
		Kubernetes: version, Slipway: how.Slipway, Spec: config.Write(f.Cluster), Files: files, Recipients: how.Recipients,
	}, path)
}
