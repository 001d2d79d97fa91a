// Package renew renews the certificates on a machine. A control plane signs its own again, and needs neither etcd nor
// another machine for that.
package renew

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/node/files"
	"github.com/slipway/slipway/internal/node/lock"
	"github.com/slipway/slipway/internal/node/machine"
	"github.com/slipway/slipway/internal/node/pods"
	"github.com/slipway/slipway/pki"
)

// lockTimeout is how long a run waits for another process to unlock the machine. It is short, because a start of the
// kubelet waits for the run, and the holder of the lock may wait for the kubelet.
const lockTimeout = 5 * time.Second

// Options are the settings of [ControlPlane].
type Options struct {
	Lifetime time.Duration // of the new certificates
	Now      time.Time
	Force    bool // also renew certificates that are not due
}

// replacement is the new content of a certificate's file.
type replacement struct {
	pki.Renewal
	name, path string
}

// ControlPlane renews the certificates of the control plane m that are due, and returns their names. It replaces each
// file atomically and keeps the keys, so it can be killed at any point. A certificate that cannot be renewed does not
// stop the others. The outcome is written to [node.RenewalFile].
//
// No program restarts, unless a certificate was not valid. A running kubelet then restarts, because it would need
// minutes to notice, and to start the static pods that have failed.
func ControlPlane(ctx context.Context, m machine.Machine, o Options) ([]string, error) {
	renewed, err := replaceDue(ctx, m, o)
	outcome := node.RenewalOutcome{Time: o.Now.UTC().Truncate(time.Second), Renewed: renewed}
	if err != nil {
		outcome.Error = err.Error()
	}
	text, failed := json.Marshal(outcome)
	if failed == nil {
		failed = files.ReplacePrivate(m.Path(node.RenewalFile), text)
	}
	return renewed, errors.Join(err, failed)
}

func replaceDue(ctx context.Context, m machine.Machine, o Options) (renewed []string, err error) {
	renewed = []string{}
	if due, err := findDue(m, o); len(due) == 0 && err == nil { // most runs need no lock
		return renewed, nil
	}
	release, err := lock.AcquireDespiteOperation(ctx, m, lockTimeout)
	if err != nil {
		return renewed, err
	}
	defer release()
	due, err := findDue(m, o)
	wasInvalid := false
	for _, r := range due {
		if failed := replace(m.Path(r.path), r.Content); failed != nil {
			err = errors.Join(err, fmt.Errorf("renew %s: %w", r.path, failed))
			continue
		}
		wasInvalid = wasInvalid || r.WasInvalid
		if !slices.Contains(renewed, r.name) {
			renewed = append(renewed, r.name)
		}
	}
	if wasInvalid { // at boot this does nothing, because the kubelet has not started
		_, failed := machine.Output(ctx, nil, "systemctl", "try-restart", "--no-block", layout.KubeletService)
		err = errors.Join(err, failed)
	}
	return renewed, err
}

// findDue returns the files that must be replaced, and an error for each certificate that cannot be renewed.
func findDue(m machine.Machine, o Options) (due []replacement, failed error) {
	for _, a := range pki.Authorities() {
		cert, certErr := os.ReadFile(m.Path(a.Path + ".crt"))
		key, keyErr := os.ReadFile(m.Path(a.Path + ".key"))
		if err := errors.Join(certErr, keyErr); err != nil {
			failed = errors.Join(failed, fmt.Errorf("read the %s CA: %w", a.Name, err))
			continue
		}
		renewer := pki.Renewer{CA: pki.KeyPair{Cert: cert, Key: key}, Lifetime: o.Lifetime, Now: o.Now, Force: o.Force}
		if err := renewer.CheckCA(); err != nil {
			failed = errors.Join(failed, fmt.Errorf("the %s CA cannot sign: %w", a.Name, err))
			continue
		}
		for _, leaf := range pki.Leaves() {
			if leaf.CA != a.Name || !leaf.HeldBy(config.ControlPlane) {
				continue
			}
			more, err := findDueFiles(m, leaf, renewer)
			if err != nil {
				failed = errors.Join(failed, fmt.Errorf("renew %s: %w", leaf.CertificatePath(config.ControlPlane), err))
			}
			due = append(due, more...)
		}
	}
	return due, failed
}

// findDueFiles returns the files of one leaf that must be replaced: its own, and the copy that etcd or a kubeconfig has.
func findDueFiles(m machine.Machine, leaf pki.Leaf, renewer pki.Renewer) (due []replacement, err error) {
	path := leaf.CertificatePath(config.ControlPlane)
	content, err := os.ReadFile(m.Path(path))
	if errors.Is(err, fs.ErrNotExist) && (leaf.Name == pki.Metrics || leaf.Name == pki.Admin) {
		return nil, nil // the machine works without them
	}
	if err != nil {
		return nil, err
	}
	renewal, err := renewer.Renew(content)
	if errors.Is(err, pki.ErrOtherCA) && leaf.Name == pki.Admin {
		return nil, nil // the operator may have put another kubeconfig there
	}
	if err != nil {
		return nil, err
	}
	if renewal != nil {
		due, content = append(due, replacement{*renewal, leaf.Name, path}), renewal.Content
	}
	if leaf.Path != "" && leaf.Kubeconfig != "" {
		return append(due, findDueKubeconfig(m, leaf, renewer)...), nil
	}
	if leaf.Name != pki.EtcdServer && leaf.Name != pki.EtcdPeer {
		return due, nil
	}
	// The copy is compared in each run, because the last one may have been killed between the two files.
	copyPath := layout.EtcdKeys + "/" + filepath.Base(path)
	copied, err := os.ReadFile(m.Path(copyPath))
	if err == nil && !bytes.Equal(copied, content) && pki.HaveSameKey(copied, content) {
		due = append(due, replacement{pki.Renewal{Content: content}, leaf.Name, copyPath})
	}
	return due, err
}

// findDueKubeconfig returns the kubeconfig with a copy of leaf, if that is due. No program uses the copy, so a damaged one
// is left to the next apply, and an expired one restarts nothing.
func findDueKubeconfig(m machine.Machine, leaf pki.Leaf, renewer pki.Renewer) []replacement {
	content, err := os.ReadFile(m.Path(leaf.Kubeconfig))
	if err != nil {
		return nil
	}
	renewal, err := renewer.Renew(content)
	if err != nil || renewal == nil {
		return nil
	}
	return []replacement{{pki.Renewal{Content: renewal.Content}, leaf.Name, leaf.Kubeconfig}}
}

// replace replaces the content of the file at path, and keeps its mode and owner.
func replace(path string, content []byte) error {
	var info unix.Stat_t
	if err := unix.Lstat(path, &info); err != nil {
		return err
	}
	dir, name := filepath.Split(path)
	return files.ReplaceIn(dir, name, info.Mode&0o644, int(info.Uid), int(info.Gid), func(w io.Writer) error {
		_, err := w.Write(content)
		return err
	})
}

// All renews every certificate of m now, and returns their names. A control plane signs its own. A worker stores
// those of r, and restarts its kubelet. Its pods keep running.
func All(ctx context.Context, m machine.Machine, r node.RenewRequest) ([]string, error) {
	if r.Seeds != nil {
		return seedWorker(ctx, m, r.Seeds)
	}
	return ControlPlane(ctx, m, Options{Lifetime: r.Lifetime, Now: time.Now(), Force: true})
}

func seedWorker(ctx context.Context, m machine.Machine, seeds map[string][]byte) (renewed []string, err error) {
	release, err := lock.Acquire(ctx, m)
	if err != nil {
		return nil, err
	}
	defer release()
	for _, leaf := range pki.Leaves() {
		if seed := seeds[leaf.Name]; seed != nil && leaf.RotatedOn(config.Worker) {
			if err := files.SeedKubeletCertificate(m.Path(leaf.Current), seed); err != nil {
				return renewed, err
			}
			renewed = append(renewed, leaf.Name)
		}
	}
	return renewed, pods.RestartKubelet(ctx, m)
}
