package verify

import (
	"context"
	"fmt"
	"time"

	"github.com/slipway/slipway/pki"
)

// openKeys decrypts the archive's keys and rebuilds the PKI, as a restore would. Without an identity it uses
// [Options.Keys], if set.
func (r *run) openKeys(context.Context) error {
	began, files, whose := time.Now(), r.Keys, "the keys that were given"
	switch {
	case len(r.Identities) > 0:
		var err error
		if files, err = r.archive.DecryptKeys(r.Identities...); err != nil {
			return err
		}
		whose = "its keys"
	case files == nil:
		r.recordUnverified("that its keys can be read: no identity was given")
		return nil
	default:
		r.report.UsedLocalKeys = true
		r.recordUnverified("that its sealed keys can be opened: that was not tried, for want of an identity")
	}
	m := r.report.Manifest
	set, err := pki.Rebuild(map[string]map[string][]byte{m.Node: files})
	if err != nil {
		return fmt.Errorf("archive %s: %s: %w", r.Path, whose, err)
	}
	// An archive's own keys name its signer as their CA. A machine's keys may be newer.
	r.signer = set.CAStatuses()[m.SignedBy()]
	if m.SignedBy() != set.CAHash() && (!r.report.UsedLocalKeys || r.signer == pki.CAUnknown) {
		return fmt.Errorf("archive %s: %s are of another cluster than the authority that signed it, or somebody made it up", r.Path, whose)
	}
	if r.report.UsedLocalKeys && r.CAHash == "" {
		r.CAHash = m.SignedBy()
	}
	r.keys = files
	if set.Serial() > 0 {
		if r.encryption, err = encryptionOfFiles(set, files); err != nil {
			return err
		}
	}
	did := "decrypt the keys"
	if r.report.UsedLocalKeys {
		did = "take this machine's keys"
	}
	r.recordStep(did, fmt.Sprintf("%d files; all authorities, the service-account pair and the key of Secrets are there", len(files)), began)
	return nil
}

// checkSigner compares the archive's signer with the expected CA.
func (r *run) checkSigner(context.Context) error {
	began, by := time.Now(), r.report.Manifest.SignedBy()
	switch {
	case r.CAHash == "":
		r.recordUnverified("who made it: it is signed, and no hash of your cluster's authority was given to compare the signer with")
	case r.CAHash != by:
		return fmt.Errorf("archive %s: it is signed by another authority than the one that was given: it is of another cluster, or somebody made it up. "+
			"If the CA was rotated, give the hash that it had when the archive was taken", r.Path)
	case r.signer == pki.CARetired:
		r.recordUnverified("who made it: a retired key has signed it, and a thief of that key could forge an archive")
	default:
		r.recordStep("check the signature", "the cluster's authority has signed all of it", began)
	}
	return nil
}
