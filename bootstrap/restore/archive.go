package restore

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"time"

	digest "github.com/opencontainers/go-digest"

	"github.com/slipway/slipway/bootstrap/etcd/quorum"
	"github.com/slipway/slipway/bootstrap/state/declaration"
	"github.com/slipway/slipway/internal/backup/archive"
	"github.com/slipway/slipway/internal/backup/restoreplan"
	"github.com/slipway/slipway/internal/backup/schedule"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/base/pipe"
	"github.com/slipway/slipway/internal/client/etcd"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/pki"
)

// source is the file that a restore reads: an archive, or a bare snapshot of etcd, which has no keys with it.
type source struct {
	path    string
	fileSum string // SHA-256 of everything in the file, in hex
	snapshot
	origin
	secrets      map[string][]byte // the node's keys, by path; nil if they were not opened
	archive      *archive.Archive  // nil for a bare snapshot
	isOfMember   bool              // it was made from a member's data, which the restore itself may replace
	byClusterKey bool              // the cluster's own backup key has opened the archive, and no identity of the user's

	write func(io.Writer) error // writes the snapshot, packed with zstd
	close func() error
}

// snapshot describes the etcd data in a source.
type snapshot struct {
	sum        string    // SHA-256 in hex: an interrupted restore goes on only with the same data
	size       int64     // bytes
	packed     node.Blob // describes what source.write produces
	taken      time.Time // of a bare snapshot, the last write in it, or else to its file
	revision   int64
	kubernetes string // version; "" if a bare snapshot does not tell
	etcd       string // version of the storage format; "" before 3.6
}

// origin describes the cluster that a source was taken from. A bare snapshot has only ca.
type origin struct {
	name, id string
	node     string          // whose etcd member gave the snapshot
	declared []byte          // the cluster file, as HCL
	members  []config.Node   // the etcd members
	signedBy string          // hash of the authority that signed the archive; "" if it is unsigned
	keyring  archive.Keyring // zero for a bare snapshot
	ca       string          // PEM; the authority that the pods of a bare snapshot trust
}

// openSource opens an archive or a bare snapshot. It checks that the file is undamaged, and that the snapshot has at
// most largest bytes. identities are files with keys that open the archive. Without any, it may stay locked.
func openSource(path string, identities []string, largest int64) (*source, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, exit.New(exit.Input, err.Error(), "name a backup, or a snapshot of etcd. `slipway backup list` shows the cluster's backups")
	}
	if archive.IsDatabase(f) {
		return openSnapshot(f, path, largest)
	}
	if err := f.Close(); err != nil {
		return nil, err
	}
	return openArchive(path, identities, largest)
}

// openArchive implements [openSource] for an archive.
func openArchive(path string, identities []string, largest int64) (_ *source, err error) {
	a, err := archive.Open(path)
	if err != nil {
		return nil, err
	}
	defer func() {
		if err != nil {
			err = errors.Join(err, a.Close())
		}
	}()
	s := &source{
		path: path, fileSum: a.Sum(), archive: a, close: a.Close,
		write: func(w io.Writer) error {
			packed, err := a.PackedSnapshot()
			if err != nil {
				return err
			}
			return pipe.Copier(packed)(w)
		},
	}
	if size := a.Manifest().Snapshot.Size; size > largest {
		return nil, tooLargeError(path, size, largest)
	}
	if len(identities) == 0 {
		return s, s.readArchive()
	}
	var keys []archive.Identity
	for _, path := range identities {
		found, err := archive.ReadIdentities(path)
		if err != nil {
			return nil, exit.New(exit.Input, err.Error(), "name a file of identities with --identity")
		}
		keys = append(keys, found...)
	}
	return s, s.unlock(keys)
}

// readArchive fills s with what its archive shows. Unless that is locked, it checks the snapshot.
func (s *source) readArchive() error {
	m := s.archive.Manifest()
	s.snapshot = snapshot{
		sum: m.Snapshot.SHA256, size: m.Snapshot.Size, taken: m.Taken, revision: m.Etcd.Revision,
		kubernetes: m.Versions.Kubernetes, etcd: m.Versions.Etcd,
	}
	s.origin = origin{name: m.Cluster.Name, id: m.Cluster.ID, node: m.Node, declared: s.archive.ClusterFile(),
		signedBy: m.SignedBy(), keyring: m.Keyring}
	for _, member := range m.Etcd.Members {
		if n, ok := quorum.MemberNode(member.Name, member.Peer); ok {
			s.members = append(s.members, n)
		}
	}
	if s.isLocked() {
		return nil
	}
	// The checksum of the file does not prove that it unpacks to the declared size.
	return s.measure(func(packed io.Writer) error { return s.archive.CheckSnapshot(packed, s.size) })
}

// measure sets s.packed to the digest and the size of what write produces.
func (s *source) measure(write func(io.Writer) error) error {
	sum := digest.SHA256.Digester()
	err := write(io.MultiWriter(sum.Hash(), pipe.Counter(func(size int64) { s.packed.Size = size })))
	s.packed.Digest = sum.Digest().String()
	return err
}

// tooLargeError refuses a snapshot above the quota: etcd would accept no more writes with it. It may also be forged, to
// fill disks.
func tooLargeError(path string, size, largest int64) error {
	return exit.New(exit.Input,
		fmt.Sprintf("the snapshot in %s has %d MiB, and with the quota of the cluster's etcd it can have %d MiB at most",
			path, size>>20, largest>>20),
		"if it is this cluster's, raise the quota in the cluster's file (`etcd { quota_gib = … }`), and restore with that file")
}

// openSnapshot implements [openSource] for a plain etcd snapshot. name is what messages call it. It closes f
// if it fails.
func openSnapshot(f *os.File, name string, largest int64) (_ *source, err error) {
	defer func() {
		if err != nil {
			err = errors.Join(err, f.Close())
		}
	}()
	damaged := func(err error) error {
		return exit.New(exit.Input, fmt.Sprintf("snapshot %s: %v", name, err),
			"take another one: nothing of a damaged one can be relied upon")
	}
	info, err := f.Stat()
	if err != nil {
		return nil, err
	}
	size := info.Size()
	content := func(w io.Writer) error { return pipe.Copier(io.NewSectionReader(f, 0, size))(w) }
	checked, err := etcd.CheckSnapshot(content)
	if err != nil {
		return nil, damaged(err)
	}
	if size > largest {
		return nil, tooLargeError(name, size, largest)
	}
	found, err := etcd.InspectSnapshot(f.Name())
	if err != nil {
		return nil, damaged(err)
	}
	s := &source{
		path: name, fileSum: checked.SHA256,
		snapshot: snapshot{
			sum: checked.SHA256, size: size, taken: cmp.Or(found.Written, info.ModTime()), revision: found.Revision,
			kubernetes: found.Kubernetes(), etcd: found.Storage,
		},
		origin: origin{ca: found.CA},
		close:  f.Close,
		write:  func(w io.Writer) error { return pipe.Compress(w, content) },
	}
	return s, s.measure(s.write)
}

// cluster reads the archive's cluster file as if it declared that version of Kubernetes. It leaves out flawed
// settings, and then returns a warning. The cluster is nil if nothing is left, and for a bare snapshot.
func (s *source) cluster(kubernetes string) (_ *config.Cluster, warning string) {
	if s.declared == nil {
		return nil, ""
	}
	c, err := declaration.ReadStoredAsVersion(s.path, s.declared, kubernetes)
	if flaw, ok := errors.AsType[*config.FlawError](err); ok {
		return flaw.Rest, flaw.Warning()
	}
	return c, ""
}

// guardSigned refuses an archive that the cluster's own CA has not signed: anyone who can write to the backup storage
// could put a forged one there, with another CA. If only the archive has the CA, the user must give its hash. The
// signature of a retired CA needs a consent that no other flag gives.
//
// No message shows the hash of the archive's own CA, because people would copy it into --ca-hash.
func (r *Restore) guardSigned() error {
	s, options, cas := r.source, r.options, r.via.Certs.CAStatuses()
	if !r.keysKnown { // a forged keyring could name any CA as a former one
		cas = map[string]pki.CAStatus{r.via.Certs.CAHash(): pki.CACurrent}
	}
	if options.CAHash != "" && cas[options.CAHash] == pki.CAUnknown {
		return exit.New(exit.Input, fmt.Sprintf("the authority of %s is another than --ca-hash says", s.path),
			"do not restore it, unless the hash is mistyped: it is of another cluster, or somebody made it up. "+
				"If the CA was rotated, give the hash that it had when the backup was taken")
	}
	signer := cas[s.signedBy]
	r.signed = signer != pki.CAUnknown && (r.keysKnown || options.CAHash != "")
	r.journal.RetiredKey = signer == pki.CARetired
	isOwnSnapshot := isInside(filepath.Join(r.via.Dir.Path(), "snapshots"), options.Path)
	switch {
	case signer == pki.CARetired && !options.TrustRetired && !isOwnSnapshot:
		r.missing.addRisk(restoreplan.RetiredKey, archive.RetiredKeyError(s.path).Error(),
			"Accept retired-key only if nobody else could write to where the backup lay; else use one from after the rotation")
	case s.signedBy != "" && signer == pki.CAUnknown && r.hasSealedNewerKeys():
		return r.sealedNewerKeysError()
	case s.signedBy != "" && signer == pki.CAUnknown:
		return exit.New(exit.Input, s.path+" is signed, and not by the authority of its cluster: somebody made it up",
			"restore another one, and find out who can write to where it lay")
	case r.signed, options.Trust, isOwnSnapshot:
	case s.signedBy == "":
		r.missing.addRisk(restoreplan.UnprovenBackup, archive.UnsignedError(s.path).Error(),
			"Accept unproven-backup only if you know where the backup comes from; else use a signed one")
	default:
		return exit.New(exit.Input,
			fmt.Sprintf("%s is signed by an authority of which nothing but the backup itself says that it is your cluster's", s.path),
			"give the hash of your cluster's authority: `--ca-hash HASH`, as `slipway backup create` "+
				"prints it, and the manual says how to get it from any kubeconfig; "+
				"or say that you know where the backup comes from: `--accept unproven-backup`")
	}
	if called, ok := schedule.ParseArchiveTime(filepath.Base(s.path)); ok &&
		s.taken.Sub(called).Abs() > schedule.RunTimeout {
		r.misnamed = fmt.Sprintf("%s was taken at %s, and is called as one of another time: "+
			"somebody may have put an old backup in the place of a newer",
			s.path, s.taken.Local().Format(time.DateTime))
	}
	return nil
}

// isInside reports whether the file lies in the folder. A snapshot in the state directory's own folder needs no
// signature: only Slipway puts files there, and anyone else who can write there has the cluster's keys anyway. Archives
// may have been copied into the state directory from anywhere.
func isInside(folder, file string) bool {
	folder, err := filepath.Abs(folder)
	if err != nil {
		return false
	}
	if file, err = filepath.Abs(file); err != nil {
		return false
	}
	path, err := filepath.Rel(folder, file)
	return err == nil && filepath.IsLocal(path)
}
