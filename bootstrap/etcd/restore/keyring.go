package restore

import (
	"bytes"
	"context"
	"fmt"
	"slices"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/state/keys"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/pki"
)

// followMachines gives r.fleet.Certs the newest keyring of those machines that answer and belong to the cluster or to a
// copy of it. It reports whether the keys have changed.
func (r *Restore) followMachines(ctx context.Context, machines []*fleet.Machine) (changed bool, err error) {
	certs := r.fleet.Certs
	for _, m := range machines {
		if m.Host == nil || node.OriginalID(m.Facts.Cluster) != node.OriginalID(certs.ClusterID()) {
			continue
		}
		files, err := fleet.ReadFiles(ctx, m, []string{pki.KeyringPath})
		if err != nil {
			return false, fleet.NodeError(m.Node.Name, err)
		}
		if files[pki.KeyringPath] == nil {
			continue
		}
		found, err := pki.FromKeyring(files[pki.KeyringPath])
		if err != nil { // the restore replaces it
			fleet.Warn(r.fleet.Sink, fmt.Sprintf("%s on %s is ignored: %v", pki.KeyringPath, m.Node.Name, err))
			continue
		}
		followed, err := certs.Follow(found)
		if err != nil {
			return false, fleet.UnfitError(m.Node.Name, fmt.Sprintf("%s does not fit the other keys: %v", pki.KeyringPath, err),
				"the archive is forged, or one of them belongs to a copy that has changed its keys. "+
					"Restore another archive, or run slipway reset on the machine")
		}
		changed, r.keysKnown = changed || followed, true
	}
	return changed, nil
}

// followFormer takes the keys of former control planes if these are newer, and their revocations. It then judges the
// archive again.
func (r *Restore) followFormer(ctx context.Context) error {
	changed, err := r.followMachines(ctx, r.fleet.Former)
	if err != nil || !fleet.FollowAccessList(r.fleet) && !changed {
		return err
	}
	if err := r.guardSigned(); err != nil {
		return err
	}
	if err := keys.Ensure(ctx, r.fleet); err != nil {
		return err
	}
	return keys.AdmitNodes(r.fleet, nil)
}

// followArchive gives r.fleet.Certs the keys of the archive if these are opened and newer. Only a holder of the known
// keys can write a newer keyring: see [pki.Set.Follow]. It refuses keys that have another history.
func (r *Restore) followArchive() error {
	s, certs := r.source, r.fleet.Certs
	if s.secrets == nil || s.id != node.OriginalID(certs.ClusterID()) {
		return nil
	}
	if signer := certs.CAStatuses()[s.signedBy]; signer == pki.CARetired || signer == pki.CAOutgoing {
		return nil // the known keys are newer than any that such an archive can rightly have
	}
	archived, err := pki.Rebuild(map[string]map[string][]byte{s.node: s.secrets})
	if err != nil {
		return err
	}
	if archived.Serial() == 0 && certs.Serial() == 0 {
		if bytes.Equal(archived.EncryptionKey, certs.EncryptionKey) &&
			bytes.Equal(archived.ServiceAccount.Key, certs.ServiceAccount.Key) {
			return nil
		}
		return exit.New(exit.Input,
			fmt.Sprintf("%s and %s hold different keys of one cluster: "+
				"Secrets and tokens of the one could not be read with the other", s.path, r.fleet.Dir.Path()),
			"move the state directory aside, to have it rebuilt from the archive")
	}
	if _, err := certs.Follow(archived); err != nil {
		return exit.New(exit.Input, fmt.Sprintf("%s does not fit the cluster's keys: %v", s.path, err),
			"restore another archive. This one is forged, or belongs to a copy that has changed its keys")
	}
	return nil
}

// hasSealedNewerKeys reports whether the archive says that it has newer keys than all known ones, and no identity has
// opened them.
func (r *Restore) hasSealedNewerKeys() bool {
	return r.source.secrets == nil && r.source.keyring.Serial > r.fleet.Certs.Serial()
}

// guardSealedKeys refuses to restore with keys that the archive's own may have retired. With
// [Options.TrustRetired] it refuses only if the Secrets could not be read.
func (r *Restore) guardSealedKeys() error {
	if !r.hasSealedNewerKeys() {
		return nil
	}
	known := slices.Concat(r.fleet.Certs.EncryptionKeys(), r.fleet.Certs.RetiredEncryptionKeys())
	lacksKey := slices.ContainsFunc(r.source.keyring.EncryptionKeys, func(name string) bool {
		return !slices.ContainsFunc(known, func(k pki.EncryptionKey) bool { return k.Name == name })
	})
	if lacksKey || !r.options.TrustRetired {
		return r.sealedNewerKeysError()
	}
	r.journal.RetiredKey = true
	return nil
}

func (r *Restore) sealedNewerKeysError() error {
	return exit.New(exit.Input,
		r.source.path+" says that it has newer keys than the state directory and the control planes, and they are sealed",
		"open them with --identity FILE, or use a state directory that has seen the last rotation")
}

// describeKeys returns [Plan.KeyNotes].
func (r *Restore) describeKeys() (notes []string) {
	f := r.fleet
	if r.mayPredateRotation() {
		notes = append(notes, "Retired keys stay retired. But data from before a rotation brings back all that was deleted "+
			"since: accounts, role bindings, bootstrap tokens, and Secrets that a thief may have read. "+
			"Token Secrets of a retired service-account key come back, and do not work: create them again.")
	}
	if !slices.ContainsFunc(slices.Concat(f.ControlPlanes(), f.Former), func(m *fleet.Machine) bool {
		return m.Host != nil && node.OriginalID(m.Facts.Cluster) == node.OriginalID(f.Certs.ClusterID())
	}) {
		notes = append(notes, "No control plane is left to confirm that these keys are the newest. If keys were rotated "+
			"later, the cluster has the retired ones again: old credentials work, and newer ones do not. "+
			"Run slipway certs rotate in that case.")
	}
	if f.Certs.Rotation().Phase != pki.NotRotating {
		notes = append(notes, "A rotation of keys is unfinished. After the restore, slipway certs rotate continues it.")
	}
	return notes
}

// mayPredateRotation reports whether the restored data may be older than a rotation that has retired keys.
func (r *Restore) mayPredateRotation() bool {
	retired, s := r.fleet.Certs.Retired(), r.source
	// The date of a bare snapshot is that of its last copy.
	return len(retired) > 0 && (s.name == "" || s.keyring.Serial < r.fleet.Certs.Serial() &&
		(s.keyring.Serial == 0 || r.journal.RetiredKey || !s.taken.After(retired[len(retired)-1].At)))
}
