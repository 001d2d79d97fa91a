package verify

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/slipway/slipway/internal/backup/archive"
	"github.com/slipway/slipway/pki"
)

// openKeys unlocks the archive, finds the keys that decrypt its Secrets, and rebuilds the PKI as a restore would.
func (r *run) openKeys(context.Context) (err error) {
	began, m := time.Now(), r.report.Manifest
	if len(r.Identities) > 0 {
		r.Keys = nil
	}
	if r.Keys != nil {
		if r.Certs, err = pki.Rebuild(map[string]map[string][]byte{"this machine": r.Keys}); err != nil {
			return fmt.Errorf("backup %s: the keys that were given: %w", r.Path, err)
		}
	}
	r.signer = r.Certs.CAStatuses()[m.SignedBy()]
	if r.Keys != nil && m.IsSigned() && r.signer == pki.CAUnknown {
		return fmt.Errorf("backup %s: the keys that were given are of another cluster than the authority that signed it, or somebody made it up", r.Path)
	}
	if r.signer != pki.CAUnknown {
		r.CAHash = cmp.Or(r.CAHash, m.SignedBy())
	}
	files, err := r.unlock()
	if files == nil {
		return err
	}
	set, did := r.Certs, "take this machine's keys"
	if !r.report.UsedLocalKeys {
		if set, err = pki.Rebuild(map[string]map[string][]byte{r.report.Manifest.Node: files}); err != nil {
			return fmt.Errorf("backup %s: its keys: %w", r.Path, err)
		}
		if m.IsSigned() && m.SignedBy() != set.CAHash() {
			return fmt.Errorf("backup %s: its keys are of another cluster than the authority that signed it, or somebody made it up", r.Path)
		}
		did = "decrypt the keys"
	}
	r.keys = files
	if set.Serial() > 0 {
		if r.encryption, err = encryptionOfFiles(set, files); err != nil {
			return err
		}
	}
	r.recordStep(did, fmt.Sprintf("%d files; all authorities, the service-account pair and the key of Secrets are there", len(files)), began)
	return nil
}

// unlock returns the archive's key files, or else [Options.Keys]. If it has neither, it records what that leaves
// unverified, and returns nil.
func (r *run) unlock() (files map[string][]byte, err error) {
	switch {
	case len(r.Identities) > 0:
		files, err = r.archive.Unlock(r.Identities...)
	case r.archive.IsLocked():
		files, err = r.unlockWithClusterKey()
	case r.Keys == nil:
		r.recordUnverified("that its keys can be read: no identity was given")
	default:
		files, r.report.UsedLocalKeys = r.Keys, true
		r.recordUnverified("that its sealed keys can be opened: that was not tried, for want of an identity")
	}
	r.report.Manifest = r.archive.Manifest()
	return files, err
}

func (r *run) unlockWithClusterKey() (map[string][]byte, error) {
	files, err := r.archive.Unlock(r.Certs.BackupIdentities()...)
	switch isLocked := errors.Is(err, archive.ErrLocked); {
	case isLocked && r.use == nil:
		r.recordUnverified("that it can be restored, and anything in it read: it is encrypted, and no key of its cluster was found. " +
			"Name the cluster file with -f, or an identity with --identity")
		return nil, nil
	case err == nil && r.CAHash == "":
		return nil, fmt.Errorf("backup %s: it is encrypted to the cluster's key, and signed by another authority: somebody made it up", r.Path)
	}
	return files, err
}

// checkSigner compares the archive's signer with the expected CA.
func (r *run) checkSigner(context.Context) error {
	began, by := time.Now(), r.report.Manifest.SignedBy()
	switch {
	case by == "":
		r.recordUnverified("who made it: it bears no signature, so it could be forged")
	case r.CAHash == "":
		r.recordUnverified("who made it: it is signed, and no hash of your cluster's authority was given to compare the signer with")
	case r.CAHash != by:
		return fmt.Errorf("backup %s: it is signed by another authority than the one that was given: it is of another cluster, or somebody made it up. "+
			"If the CA was rotated, give the hash that it had when the backup was taken", r.Path)
	case r.signer == pki.CARetired:
		r.recordUnverified("who made it: a retired key has signed it, and a thief of that key could forge a backup")
	default:
		r.recordStep("check the signature", "the cluster's authority has signed all of it", began)
	}
	return nil
}
