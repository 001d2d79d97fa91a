package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"time"

	"github.com/slipway/slipway/bootstrap/reach"
	"github.com/slipway/slipway/bootstrap/state/desired"
	"github.com/slipway/slipway/bootstrap/step/backups"
	"github.com/slipway/slipway/internal/backup/archive"
	"github.com/slipway/slipway/internal/backup/schedule"
	"github.com/slipway/slipway/internal/backup/verify"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/bundle/release"
	"github.com/slipway/slipway/internal/client/etcd"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/config/flagfile"
	"github.com/slipway/slipway/internal/statedir"
	"github.com/slipway/slipway/pki"
)

// Reader reads the Kubernetes objects in an archive, after checking who signed the archive.
type Reader struct {
	verify.Options
	Listed       *archive.Manifest // by which the archive was chosen; nil if the user named the file
	Trust        bool              // the archive needs no known signature
	TrustRetired bool              // the archive may be signed by a retired key
	Via          *reach.Reach      // gives the keys, and a control plane to read on; nil for none
}

// Open starts a temporary etcd and API server with the archive at file: on this machine if it runs Linux and has a
// suitable bundle, and otherwise on a control plane. The file is not needed afterwards. The caller must close the result.
func (r Reader) Open(ctx context.Context, file string) (_ *ArchivedObjects, err error) {
	a, err := archive.Open(file)
	if err != nil {
		return nil, err
	}
	query, err := r.prepare(ctx, a)
	m := a.Manifest()
	if err := errors.Join(err, a.Close()); err != nil {
		return nil, err
	}
	past := &ArchivedObjects{Archive: filepath.Base(file), Manifest: m}
	r.Path, r.Quota = file, config.MaxEtcdQuota
	err = past.start(ctx, nil, func(announce func(verify.Server), stopped <-chan struct{}) error {
		return verify.Serve(ctx, r.Options, query, func(s verify.Server) error {
			announce(s)
			<-stopped
			return nil
		})
	})
	switch {
	case errors.Is(err, release.ErrUntrusted) && r.Via != nil && verify.CanRead(r.Via.Cluster.Kubernetes, m.Versions.Kubernetes):
		// A control plane reads the archive with the programs that it runs already.
	case !errors.Is(err, verify.ErrNoPrograms):
		return past, err
	case r.Via == nil || !verify.CanRead(r.Via.Cluster.Kubernetes, m.Versions.Kubernetes):
		return nil, exit.New(exit.Input, err.Error(), "on a Linux machine, name a bundle of Kubernetes "+m.Versions.Kubernetes+" or of the next minor version with --bundle")
	}
	if err := ConnectControlPlanes(ctx, r.Via); err != nil {
		return nil, err
	}
	if m.IsEncrypted() { // the user's identities never leave this computer
		classic, postQuantum := r.Via.Certs.BackupKeyFiles()
		query.Identities = slices.Concat(classic, postQuantum)
	}
	return past, r.Via.RunParallelStage("read", r.Via.Machines[:1], func(on *reach.Machine, sink event.Sink) error {
		return past.start(ctx, on.Host.Dial, func(announce func(verify.Server), stopped <-chan struct{}) error {
			return serveOn(ctx, on, file, query, sink, announce, stopped)
		})
	})
}

// prepare finds the keys that read a, refuses it unless it can be trusted, and returns the query for its objects.
func (r *Reader) prepare(ctx context.Context, a *archive.Archive) (query verify.Query, err error) {
	query = verify.Query{Sum: a.Sum(), Size: a.Size()}
	switch {
	case r.Via != nil && !a.IsLocked():
		query.Encryption, err = readEncryption(ctx, r.Via, a.Manifest())
	case r.Via != nil && len(r.Identities) == 0:
		err = findKeys(ctx, r.Via, a)
	case r.Via != nil:
		err = loadKeys(ctx, r.Via)
	}
	if err == nil && a.IsLocked() {
		_, err = a.Unlock(r.Identities...)
	}
	if err != nil {
		return query, err
	}
	if r.Via != nil {
		r.Certs = r.Via.Certs
	}
	return query, r.trusted(a.Manifest(), filepath.Base(a.Path()), r.Certs)
}

// isListed reports whether m is the manifest that a listing gave, which may have been that of a locked archive.
func isListed(m, listed archive.Manifest) bool {
	sameData := m.IsEncrypted() || m.Snapshot == listed.Snapshot
	return sameData && m.Sums == listed.Sums && m.Etcd.Cluster == listed.Etcd.Cluster
}

// Spare exempts the archive from retention for good, because an interrupted undelete needs it again. Call
// [ConnectControlPlanes] first. A failure is an error that says what to do instead.
func (a *ArchivedObjects) Spare(ctx context.Context, via *reach.Reach) error {
	err := owned(ctx, via, func(owner schedule.Owner, member *etcd.Client) error { return owner.Spare(ctx, member, &a.Manifest) })
	if err := errors.Join(err, backups.SpareCopy(via.Dir.Path(), a.Archive)); err != nil {
		return fmt.Errorf("retention may delete %s, so copy it to another place: %w", a.Archive, err)
	}
	return nil
}

// readEncryption loads the cluster's keys into via, and returns the EncryptionConfiguration that reads the archive of m.
func readEncryption(ctx context.Context, via *reach.Reach, m archive.Manifest) ([]byte, error) {
	if err := loadKeys(ctx, via); err != nil {
		return nil, err
	}
	// Only the control planes have all of the operator's keys, and a keyring that is newer than the state directory's.
	if !via.Cluster.HasFile(layout.APIServer, flagfile.Encryption) && m.Keyring.Serial <= via.Certs.Serial() {
		return verify.EncryptionFor(via.Certs, nil)
	}
	if err := ConnectControlPlanes(ctx, via); err != nil {
		return nil, err
	}
	installed, err := desired.ReadEncryption(ctx, via)
	if err != nil {
		return nil, err
	}
	return verify.EncryptionFor(via.Certs, installed)
}

// trusted refuses an archive that the cluster's CA has not signed. An attacker who can write to the store could add
// RoleBindings to it. certs are the cluster's keys, or nil.
func (r Reader) trusted(m archive.Manifest, name string, certs *pki.Set) error {
	status := certs.CAStatuses()[m.SignedBy()]
	if r.CAHash == "" && status != pki.CAUnknown {
		r.CAHash = m.SignedBy()
	}
	r.CAHash = cmp.Or(r.CAHash, certs.CAHash())
	called, dated := schedule.ParseArchiveTime(name)
	switch {
	case !m.IsSigned() && !r.Trust:
		return archive.UnsignedError(name)
	case m.IsSigned() && r.CAHash != "" && m.SignedBy() != r.CAHash:
		return exit.New(exit.Input, name+" is of another cluster, or forged: this cluster's authority has not signed it",
			"use another backup")
	case r.Listed != nil && !isListed(m, *r.Listed):
		return exit.New(exit.Input, name+" is not the backup that its store has listed",
			"find out who can write there")
	case status == pki.CARetired && !r.TrustRetired:
		return archive.RetiredKeyError(name)
	case r.Trust:
	case r.CAHash == "":
		return exit.New(exit.Input, "nothing proves who made "+name,
			"give the cluster file or --ca-hash; if you know where this one comes from: `--accept unproven-backup`")
	case dated && m.Taken.Sub(called).Abs() > schedule.RunTimeout:
		return exit.New(exit.Input, name+" was taken at another time than its name says: "+m.Taken.Local().Format(time.DateTime),
			"if it is the one that you want: `--accept unproven-backup`")
	}
	return nil
}

// ConnectControlPlanes connects to the control planes, loads the cluster's keys, and keeps the machines that answer in via. It fails if
// none answers or they hold no cluster. It does nothing if via already has machines.
func ConnectControlPlanes(ctx context.Context, via *reach.Reach) error {
	if len(via.Machines) > 0 {
		return nil
	}
	err := reach.ControlPlanes(ctx, via)
	if err != nil && !errors.Is(err, statedir.ErrEmpty) {
		return err
	}
	unreached := reach.ConnectErrors(via)
	if via.Drop(func(m *reach.Machine) bool { return m.Host == nil }); len(via.Machines) == 0 {
		return unreached
	}
	if err != nil {
		return exit.New(exit.Input, "there is no cluster on these machines", "`slipway backup restore BACKUP` makes one from a backup")
	}
	return nil
}

// loadKeys reads the cluster's keys from the state directory, or else from the control planes. It saves nothing.
func loadKeys(ctx context.Context, via *reach.Reach) error {
	if via.Certs != nil {
		return nil
	}
	if err := via.LoadCerts(); !errors.Is(err, statedir.ErrEmpty) {
		return err
	}
	return ConnectControlPlanes(ctx, via)
}
