package schedule

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/slipway/slipway/internal/backup/archive"
	"github.com/slipway/slipway/internal/backup/store"
	"github.com/slipway/slipway/pki"
)

// Verification summarizes the verification of one archive.
type Verification struct {
	Verified   string   // what was verified
	Unverified []string // what could not be verified
}

// ErrNotVerified means that a verification could not be carried out. It says nothing about the archive.
var ErrNotVerified = errors.New("nothing of it was proven")

// Verify verifies the cluster's newest archive, and records the run as [Runner.Backup] does. It returns nil, nil if no
// verification is due, if the cluster has no archive yet, or if the archive exists only on another control plane.
func (m *Runner) Verify(ctx context.Context) (*Run, error) {
	owner, err := m.owner(ctx)
	if err != nil {
		t, unkept := KindVerify.RecordStartFailure(m.History, m.Settings.Node, err)
		return t, errors.Join(err, unkept)
	}
	h, err := ReadHistory(ctx, m.Member)
	if err == nil && (h.Backup == nil || h.Backup.Writer != owner.Writer || m.Settings.Bucket == nil && h.Backup.Node != m.Settings.Node) {
		return nil, nil
	}
	return m.runIfDue(ctx, KindVerify, m.Settings.Verify, func(ctx context.Context, t *Run, h History) error {
		return m.check(ctx, t, h, owner)
	})
}

func (m *Runner) check(ctx context.Context, t *Run, h History, owner Owner) (err error) {
	stores, err := m.Settings.Stores(m.Credentials)
	if err != nil {
		return err
	}
	s := stores[len(stores)-1] // where all machines' archives are, if there is such a place
	all, err := ListArchives(ctx, s, false)
	if err != nil {
		return err
	}
	newest, err := newestOf(all, owner, h)
	if err != nil {
		t.Archive, t.BadArchive = newest.Name, newest.Name != ""
		return fmt.Errorf("%s: %w", s.Path(""), err)
	}
	dir, err := m.scratch()
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, dir.Remove()) }()
	if err := m.room(m.folder(), "a proof", newest.Bytes+3*newest.Manifest.Snapshot.Size); err != nil {
		return err
	}
	quota, err := m.quota(ctx)
	if err != nil {
		return err
	}
	keys, err := pki.Rebuild(map[string]map[string][]byte{m.Settings.Node: m.Files})
	if err != nil {
		return fmt.Errorf("the keys on %s: %w", m.Settings.Node, err)
	}
	t.Archive, t.Places, t.Bytes, t.Revision = newest.Name, []string{newest.Path}, newest.Bytes, newest.Manifest.Etcd.Revision
	t.Sums = newest.Manifest.Sums
	path := dir.Path(newest.Name)
	t.BadArchive = true // until it is read: an archive that cannot be fetched must not replace older ones either
	if err := store.Fetch(ctx, s, newest.Name, path, newest.Bytes); err != nil {
		return err
	}
	if err := checkDeclarationIn(path, keys); err != nil {
		t.BadArchive = !errors.Is(err, archive.ErrLocked) // this machine may have missed a rotation
		return err
	}
	proof, err := m.VerifyArchive(ctx, path, m.Files, quota)
	t.Verified, t.Unverified = proof.Verified, proof.Unverified
	t.BadArchive = err != nil && !errors.Is(err, ErrNotVerified)
	return err
}

// checkDeclarationIn calls [CheckDeclaration] for the archive at path.
func checkDeclarationIn(path string, keys *pki.Set) (err error) {
	a, err := archive.Open(path)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, a.Close()) }()
	if a.IsLocked() {
		if _, err := a.Unlock(keys.BackupIdentities()...); err != nil {
			return err
		}
	}
	return CheckDeclaration(a.ClusterFile())
}

// quota returns etcd's quota in bytes, or the size of the database if that is larger. A negative value means no quota.
func (m *Runner) quota(ctx context.Context) (int64, error) {
	status, err := m.Member.Status(ctx)
	if err != nil || status.Quota < 0 {
		return status.Quota, err
	}
	return max(status.Quota, status.DBSize), nil
}

// newestOf returns the cluster's newest archive in all, even a damaged one. If the last backup is unreadable, it
// returns that with an error. It skips other unreadable files. Among copies with the same manifest it prefers the name in
// h, because an attacker can put a signed manifest in front of other data. It takes an archive of an outgoing CA only if
// there is no other, and never one of a retired CA.
func newestOf(all []ArchiveInfo, owner Owner, h History) (ArchiveInfo, error) {
	unread := ""
	for _, a := range all {
		if a.Manifest == nil && h.Backup != nil && a.Name == h.Backup.Archive {
			return a, fmt.Errorf("%s, the last that was made: %s", a.Name, a.Error)
		}
		if a.Manifest == nil && unread == "" {
			unread = fmt.Sprintf("; %s: %s", a.Name, a.Error)
		}
	}
	own := slices.DeleteFunc(slices.Clone(all), func(a ArchiveInfo) bool { return !owner.Owns(a.Manifest) })
	if len(own) == 0 {
		return ArchiveInfo{}, fmt.Errorf("there is no backup of this cluster to prove%s", unread)
	}
	status := func(a ArchiveInfo) pki.CAStatus { return owner.CAs[a.Manifest.SignedBy()] }
	best := slices.MaxFunc(own, func(a, b ArchiveInfo) int { return cmp.Compare(status(a), status(b)) })
	if status(best) == pki.CARetired {
		return ArchiveInfo{}, errors.New("a retired key has signed all backups: the next backup makes one that can be proven")
	}
	for _, a := range own {
		if h.named(a.Name) && status(a) == status(best) && a.Manifest.Sums == best.Manifest.Sums {
			return a, nil
		}
	}
	return best, nil
}
