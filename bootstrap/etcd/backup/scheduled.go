package backup

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"

	"github.com/slipway/slipway/internal/backup/schedule"
	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/base/scratch"
	"github.com/slipway/slipway/internal/client/etcd"
	"github.com/slipway/slipway/internal/client/kube"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/pki"
	"github.com/slipway/slipway/pki/access"
)

// CreateScheduled runs the scheduled backup on the local control plane. A systemd timer calls it. The result is nil if no
// backup is due. Success and failure are both recorded for slipway status. slipway is this program's version.
func CreateScheduled(ctx context.Context, slipway string) (*schedule.Run, error) {
	return turnFilesHere().inTurn(ctx, schedule.KindBackup, func(m *schedule.Runner) (*schedule.Run, error) {
		m.Slipway = slipway
		return m.Backup(ctx)
	})
}

// VerifyScheduled runs the scheduled verification of the newest archive on the local control plane. The result is nil if no
// verification is due here. prove does the work: see [schedule.Runner.VerifyArchive].
func VerifyScheduled(ctx context.Context, prove func(ctx context.Context, path string, keys map[string][]byte, quota int64) (schedule.Verification, error)) (*schedule.Run, error) {
	return turnFilesHere().inTurn(ctx, schedule.KindVerify, func(m *schedule.Runner) (*schedule.Run, error) {
		m.VerifyArchive = prove
		return m.Verify(ctx)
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
		return nil, fmt.Errorf("%w: this machine makes no archives by schedule; the backup block of the cluster's file says when it is to", err)
	}
	var m *schedule.Runner
	if err == nil {
		m, err = f.maker(ctx, s)
	}
	if err != nil {
		if s.Node == "" { // nothing of the settings can be relied upon
			s.Node, _ = os.Hostname() // a machine without a name is told of without one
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
