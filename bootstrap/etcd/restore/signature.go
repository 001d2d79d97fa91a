package restore

import (
	"fmt"
	"path/filepath"
	"time"

	"github.com/slipway/slipway/internal/backup/archive"
	"github.com/slipway/slipway/internal/backup/schedule"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/pki"
)

// guardSigned refuses an archive that the cluster's own CA has not signed: anyone who can write to the backup storage
// could put a forged one there, with another CA. If only the archive has the CA, the user must give its hash. The
// signature of a retired CA needs a consent that no other flag gives.
func (r *Restore) guardSigned() error {
	s, options, cas := r.source, r.options, r.fleet.Certs.CAStatuses()
	if !r.keysKnown { // a forged keyring could name any CA as a former one
		cas = map[string]pki.CAStatus{r.fleet.Certs.CAHash(): pki.CACurrent}
	}
	if options.CAHash != "" && cas[options.CAHash] == pki.CAUnknown {
		return exit.New(exit.Input, fmt.Sprintf("the authority of %s is another than --ca-hash says", s.path),
			"do not restore it, unless the hash is mistyped: it is of another cluster, or somebody made it up. "+
				"If the CA was rotated, give the hash that it had when the archive was taken")
	}
	signer := cas[s.signedBy]
	r.signed = signer != pki.CAUnknown && (r.keysKnown || options.CAHash != "")
	r.journal.RetiredKey = signer == pki.CARetired
	switch {
	case signer == pki.CARetired && !options.TrustRetired:
		return archive.RetiredKeyError(s.path)
	case s.signedBy != "" && signer == pki.CAUnknown && r.hasSealedNewerKeys():
		return r.sealedNewerKeysError()
	case s.signedBy != "" && signer == pki.CAUnknown:
		return exit.New(exit.Input, s.path+" is signed, and not by the authority of its cluster: somebody made it up",
			"restore another one, and find out who can write to where it lay")
	case r.signed, options.Trust, isInside(filepath.Join(r.fleet.Dir.Path(), "snapshots"), options.Path):
	case s.signedBy == "":
		return exit.New(exit.Input,
			fmt.Sprintf("nothing proves who made %s: a snapshot bears no signature. "+
				"An attacker who can write to its folder or bucket could have forged it", s.path),
			"restore an archive; or say that you know where this snapshot comes from, such as your own etcdctl: --trust-archive")
	default:
		return exit.New(exit.Input,
			fmt.Sprintf("%s is signed by an authority of which nothing but the archive itself says that it is your cluster's", s.path),
			"give the hash of your cluster's authority: --ca-hash sha256:… as slipway etcd backup and slipway "+
				"join-command print it, and the manual says how to get it from any kubeconfig; "+
				"or say that you know where the archive comes from: --trust-archive")
	}
	if called, ok := schedule.ParseArchiveTime(filepath.Base(s.path)); ok &&
		s.taken.Sub(called).Abs() > schedule.RunTimeout {
		r.misnamed = fmt.Sprintf("%s was taken at %s, and is called as one of another time: "+
			"somebody may have put an old archive in the place of a newer",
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
