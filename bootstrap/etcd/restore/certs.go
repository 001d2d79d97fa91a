package restore

import (
	"bytes"
	"context"
	"errors"
	"time"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/state/desired"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/config/flagfile"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/statedir"
	"github.com/slipway/slipway/pki"
)

// findCerts finds the cluster's certificates and keys: in the state directory; if that is empty, in the archive if an
// identity opens it; else on control planes that still have them. If one of these places has newer keys than that,
// they count. It issues what new machines lack, and saves nothing yet.
func (r *Restore) findCerts(ctx context.Context) error {
	certs, err := r.fleet.ReadStoredCerts()
	if r.keysKnown = err == nil; errors.Is(err, statedir.ErrEmpty) {
		certs, r.keysKnown, err = r.recoverCerts(ctx)
	}
	if err != nil {
		return err
	}
	r.fleet.Certs, r.fleet.Restoring = certs, true
	certs.FlagFiles = r.source.secrets[pki.FlagFilesPath]
	if _, err := r.followMachines(ctx, r.fleet.ControlPlanes()); err != nil {
		return err
	}
	if err := r.followArchive(); err != nil {
		return err
	}
	if err := guardCluster(r.source, r.fleet.Certs); err != nil {
		return err
	}
	if err := r.guardSigned(); err != nil {
		return err
	}
	if err := r.guardSealedKeys(); err != nil {
		return err
	}
	if err := r.guardEncryptionKeys(ctx); err != nil {
		return err
	}
	_, err = r.fleet.Certs.Ensure(r.fleet.Cluster, time.Now())
	return err
}

// recoverCerts finds the certificates and keys of a cluster whose state directory is lost. known reports whether a
// machine has the same authority: one that only the archive has may be forged.
func (r *Restore) recoverCerts(ctx context.Context) (certs *pki.Set, known bool, err error) {
	s := r.source
	found, err := fleet.FetchKeys(ctx, r.fleet, false)
	switch {
	case s.secrets != nil: // damaged keys on the machines are replaced
		if certs, err = pki.Rebuild(map[string]map[string][]byte{s.node: s.secrets}); err != nil {
			return nil, false, err
		}
	case err != nil:
		return nil, false, err
	case found == nil && s.name == "":
		return nil, false, exit.New(exit.Input,
			r.fleet.Dir.Path()+" holds no keys, no machine does, and neither does a bare snapshot",
			"restore an archive, or bring the state directory back")
	case found == nil:
		return nil, false, exit.New(exit.Input,
			"the state directory is empty, no machine holds the cluster's keys, and those in "+s.path+" are sealed",
			"open them with --identity FILE")
	default:
		certs = found
	}
	if known = found.CAHash() == certs.CAHash(); found != nil && !known {
		_, err := certs.Follow(found) // succeeds if a rotation leads from one to the other
		known = err == nil
	}
	if found != nil && !known && node.OriginalID(found.ClusterID()) == s.id {
		return nil, false, exit.New(exit.Input,
			s.path+" has the ID of the cluster on the machines, but another authority: somebody made it up",
			"restore another one, and find out who can write to where it lay")
	}
	id := s.id
	if known && !r.fleet.IsNewCluster() || id == "" { // the machines may be a copy, or another cluster
		id = found.ClusterID()
	}
	return certs, known, certs.SetClusterID(id)
}

// guardEncryptionKeys refuses an archive of a cluster with an encryption configuration of the operator's, unless its keys
// are opened or a machine has them. Its objects may be encrypted with a key that has left the operator's file since.
func (r *Restore) guardEncryptionKeys(ctx context.Context) error {
	s := r.source
	if s.secrets != nil || !bytes.Contains(s.declared, []byte(flagfile.Encryption+" ")) {
		return nil
	}
	if installed, err := desired.ReadEncryption(ctx, r.fleet); err != nil || installed != nil {
		return err
	}
	return exit.New(exit.Input,
		s.path+" is of a cluster with a file for "+flagfile.Encryption+": no machine has its keys, and those in the archive are sealed",
		"open them with --identity FILE")
}
