// Package backup implements the commands that create, list, fetch and read the backup archives of a cluster.
package backup

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"github.com/slipway/slipway/bootstrap/etcd/snapshots"
	"github.com/slipway/slipway/bootstrap/operation"
	"github.com/slipway/slipway/bootstrap/reach"
	"github.com/slipway/slipway/bootstrap/state/declaration"
	"github.com/slipway/slipway/bootstrap/step"
	"github.com/slipway/slipway/internal/backup/archive"
	"github.com/slipway/slipway/internal/backup/schedule"
	"github.com/slipway/slipway/internal/backup/store"
	"github.com/slipway/slipway/internal/base/durable"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/base/scratch"
	"github.com/slipway/slipway/internal/client/etcd"
	"github.com/slipway/slipway/internal/client/kube"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/statedir"
	"github.com/slipway/slipway/pki"
	"github.com/slipway/slipway/pki/access"
)

// Options configures [Create].
type Options struct {
	Path       string              // output file or directory; "" for "backups" in the state directory
	Recipients []archive.Recipient // who can decrypt the archive, besides the holders of the cluster's keys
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

// Operation returns [Create] as an operation. It refuses a backup that only the control planes could open.
func Operation(how Options) operation.Operation[*operation.Result[*Result]] {
	return operation.Returning(operation.Backup, func(ctx context.Context, via *reach.Reach, p *operation.Result[*Result]) error {
		does := "etcd's data and the keys are saved, encrypted"
		if how.Keep > 0 {
			does += fmt.Sprintf(", and all but the newest %d backups there are deleted", how.Keep)
		}
		p.Steps = step.New("backup", does, func(ctx context.Context) (err error) {
			p.Value, err = create(ctx, via, how)
			return err
		})
		if err := reach.RequireCluster(ctx, via); err != nil {
			return err
		}
		// The backup would have the machine's cluster file and recipients. It must not depend on the API.
		if err := declaration.GuardNotManagedByFile(ctx, via, nil, "back up with that file: `slipway backup create -f FILE`"); err != nil {
			return err
		}
		if len(how.Recipients) > 0 {
			return nil
		}
		return guardReadable(via)
	})
}

// Create writes a backup archive of the cluster, and then deletes older archives according to [Options.Keep]. It tries
// the etcd followers before the leader, and uses the first control plane that succeeds.
func Create(ctx context.Context, via *reach.Reach, how Options) (*Result, error) {
	if err := reach.RequireCluster(ctx, via); err != nil {
		return nil, err
	}
	return create(ctx, via, how)
}

// create is [Create] for a reach that is connected.
func create(ctx context.Context, via *reach.Reach, how Options) (_ *Result, err error) {
	began := time.Now()
	name := schedule.ArchiveName(via.Cluster.Name, began)
	path, done, err := backupPath(via, how, name)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, done()) }()
	var m archive.Manifest
	err = via.RunStage("backup", func(sink event.Sink) error {
		var reasons []error
		for _, from := range givers(ctx, via) {
			if m, err = backupOf(ctx, via, from, path, how, sink); err == nil || ctx.Err() != nil {
				return err
			}
			reasons = append(reasons, exit.OnNode(from.Node.Name, err))
		}
		return fmt.Errorf("no control plane gave a backup: %w", errors.Join(append(reasons, reach.ConnectErrors(via))...))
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
	if err := schedule.CheckDeclaration(config.Write(via.Cluster)); err != nil {
		return nil, fmt.Errorf("%s has the data and the keys, but %w", made.Path, err)
	}
	if how.Keep > 0 {
		if made.Deleted, made.NotPruned, err = retain(ctx, via, in, filepath.Base(made.Path), m, how.Keep); err != nil {
			return nil, fmt.Errorf("%s is made, and older backups are not deleted: %w", made.Path, err)
		}
	}
	made.Seconds = time.Since(began).Seconds()
	return made, nil
}

// retain deletes older archives from the store, as far as the cluster's record of verified archives allows. It asks the member that the
// new archive came from.
func retain(ctx context.Context, via *reach.Reach, in store.Store, name string, made archive.Manifest, keep int) (deleted []string, kept string, err error) {
	i := slices.IndexFunc(via.Machines, func(m *reach.Machine) bool { return m.Node.Name == made.Node })
	client, err := via.Machines[i].Etcd()
	if err != nil {
		return nil, "", err
	}
	defer func() { err = errors.Join(err, client.Close()) }()
	h, err := schedule.ReadHistory(ctx, client)
	if err != nil {
		return nil, "", err
	}
	owner, err := schedule.ReadOwner(ctx, client, via.Certs)
	if err != nil {
		return nil, "", err
	}
	files, err := reach.ReadFiles(ctx, via.Machines[i], []string{node.OperationFile})
	if err != nil {
		return nil, "", err
	}
	proofs := via.Cluster.Backup != nil && via.Cluster.Backup.Verify != ""
	return schedule.Prune(ctx, in, h.Retention(owner, name, keep, proofs).During(files[node.OperationFile]))
}

// backupPath returns the file to write. For an object store this is a temporary file, which done deletes after the upload.
func backupPath(via *reach.Reach, how Options, name string) (path string, done func() error, err error) {
	if how.Store == nil {
		path, err = snapshots.PrepareOutputPath(via, how.Path, statedir.Backups, name, how.Force)
		return path, func() error { return nil }, err
	}
	parent := filepath.Join(via.Dir.Path(), statedir.Backups)
	if err := durable.MkdirAll(parent, 0o700); err != nil {
		return "", nil, err
	}
	dir, err := scratch.New(parent, ".slipway-store-")
	if err != nil {
		return "", nil, err
	}
	return dir.Path(name), dir.Remove, nil
}

func backupOf(ctx context.Context, via *reach.Reach, m *reach.Machine, path string, how Options, sink event.Sink) (_ archive.Manifest, err error) {
	files, err := reach.ReadFiles(ctx, m, pki.ArchivedPaths())
	if err != nil {
		return archive.Manifest{}, err
	}
	// What runs, which the file may be ahead of; an API server that is down is no reason to have no backup.
	version := via.Cluster.Kubernetes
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
		Node: m.Node.Name, Member: client, Cluster: archive.Cluster{Name: via.Cluster.Name, ID: node.OriginalID(via.Certs.ClusterID())}, Certs: via.Certs,
		Kubernetes: version, Slipway: how.Slipway, Spec: config.Write(via.Cluster), Files: files, Recipients: how.Recipients,
		Temp: privateDir(via), Sink: sink,
	}, path)
}

// privateDir returns the directory for a snapshot's unencrypted copy. That must not touch the storage of backups, which
// others may read.
func privateDir(via *reach.Reach) string {
	if unix.Access(via.Dir.Path(), unix.W_OK) != nil {
		return os.TempDir()
	}
	return via.Dir.Path()
}

// givers returns the control planes that were reached, followers before the leader.
func givers(ctx context.Context, via *reach.Reach) []*reach.Machine {
	var mu sync.Mutex
	leads := map[*reach.Machine]int{}
	reached := slices.DeleteFunc(via.ControlPlanes(), func(m *reach.Machine) bool { return m.Host == nil })
	_ = reach.ForEach(reached, func(m *reach.Machine) error { // the backup itself reports a member that does not answer
		client, err := m.Etcd()
		if err != nil {
			return err
		}
		status, err := client.Status(ctx)
		mu.Lock()
		defer mu.Unlock()
		switch {
		case err != nil:
			leads[m] = 2
		case status.Leader == status.ID:
			leads[m] = 1
		}
		return errors.Join(err, client.Close())
	})
	slices.SortStableFunc(reached, func(a, b *reach.Machine) int { return leads[a] - leads[b] })
	return reached
}

// CreateScheduled runs the scheduled backup on the local control plane. A systemd timer calls it. The result is nil if no
// backup is due. Success and failure are both recorded for slipway status. slipway is this program's version.
func CreateScheduled(ctx context.Context, slipway string) (*schedule.Run, error) {
	return turnFilesHere().inTurn(ctx, schedule.KindBackup, func(m *schedule.Runner) (*schedule.Run, error) {
		m.Slipway = slipway
		return m.Backup(ctx)
	})
}

// turnFiles are the paths of the files that a control plane needs for its turn.
type turnFiles struct{ settings, history, credentials string }

func turnFilesHere() turnFiles {
	return turnFiles{schedule.SettingsPath, schedule.HistoryPath, schedule.CredentialsPath}
}

// inTurn runs work with this machine's files. If a file is missing, that is recorded for slipway status, too: nobody reads the output of
// a timer, and the other machines' turns do not show that this one fails.
func (f turnFiles) inTurn(ctx context.Context, kind schedule.Kind, work func(*schedule.Runner) (*schedule.Run, error)) (_ *schedule.Run, err error) {
	s, err := schedule.ReadSettings(f.settings)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("%w: this machine makes no backups by schedule; the backup block of the cluster's file says when it is to", err)
	}
	var m *schedule.Runner
	if err == nil {
		m, err = f.maker(ctx, s)
	}
	if err != nil {
		if s.Node == "" { // nothing of the settings can be relied upon
			s.Node, _ = os.Hostname() // the name stays empty if the machine has none
		}
		t, unkept := kind.RecordStartFailure(f.history, s.Node, err)
		return t, errors.Join(err, unkept)
	}
	defer func() { err = errors.Join(err, m.Member.Close()) }()
	return work(m)
}

// maker returns the [schedule.Runner] of this machine. The caller closes its Member.
func (f turnFiles) maker(ctx context.Context, s schedule.Settings) (*schedule.Runner, error) {
	files, err := readFiles(append(pki.ArchivedPaths(), etcdClientPaths()...))
	if err != nil {
		return nil, fmt.Errorf("%w: apply the cluster's file again", err)
	}
	paths := etcdClientPaths()
	member, err := etcd.Connect(etcd.Access{Endpoint: s.Etcd, CA: files[paths[0]], Cert: files[paths[1]], Key: files[paths[2]]})
	if err != nil {
		return nil, err
	}
	lasting := map[string][]byte{}
	for _, path := range pki.ArchivedPaths() {
		if text, ok := files[path]; ok {
			lasting[path] = text
		}
	}
	return &schedule.Runner{
		Settings: s, Member: member, Files: lasting, Kubernetes: runningHere(ctx, s), Credentials: f.credentials, History: f.history,
		Operation: node.OperationFile, Due: schedule.IsDue, Free: scratch.FreeBytes,
		ReadFiles: func() (map[string][]byte, error) { return readFiles(pki.ArchivedPaths()) },
	}, nil
}

// etcdClientPaths returns the paths of etcd's CA, and of a client certificate and its key, on a control plane.
func etcdClientPaths() []string {
	const dir = layout.EtcdPKI + "/"
	return []string{dir + "ca.crt", dir + "healthcheck-client.crt", dir + "healthcheck-client.key"}
}

func readFiles(paths []string) (map[string][]byte, error) {
	files := map[string][]byte{}
	for _, path := range paths {
		text, err := os.ReadFile(path)
		if slices.Contains([]string{pki.FlagFilesPath, pki.KeyringPath, access.ListPath}, path) && errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err != nil {
			return nil, err
		}
		files[path] = text
	}
	return files, nil
}

// runningHere returns the version of the running API server. The declared version stands in if it does not answer: a backup is made all
// the same.
func runningHere(ctx context.Context, s schedule.Settings) string {
	client, err := kube.ConnectWithKubeconfig(layout.AdminConf)
	if err != nil {
		return s.Kubernetes
	}
	version, err := client.Version(ctx)
	if err != nil {
		return s.Kubernetes
	}
	return version
}
