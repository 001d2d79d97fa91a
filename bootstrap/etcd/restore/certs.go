package restore

import (
	"bytes"
	"context"
	"errors"
	"fmt"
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
// identity opens it; else on control planes that still have them. It issues what new machines lack, and saves nothing
// yet.
func (r *Restore) findCerts(ctx context.Context) error {
	known := true
	certs, err := r.fleet.ReadStoredCerts()
	if errors.Is(err, statedir.ErrEmpty) {
		certs, known, err = r.recoverCerts(ctx)
	} else if err == nil {
		err = guardSameKeys(r.source, certs, r.fleet.Dir.Path())
	}
	if err != nil {
		return err
	}
	r.fleet.Certs, r.fleet.Restoring = certs, true
	certs.FlagFiles = r.source.secrets[pki.FlagFilesPath]
	if err := guardCluster(r.source, r.fleet.Certs); err != nil {
		return err
	}
	if err := r.guardSigned(known); err != nil {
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
	known = found.CAHash() == certs.CAHash()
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

// guardSameKeys refuses an archive whose keys differ from those in the state directory, if they cannot be issued again.
func guardSameKeys(s *source, certs *pki.Set, dir string) error {
	if s.secrets == nil || s.id != node.OriginalID(certs.ClusterID()) {
		return nil
	}
	other, err := pki.Rebuild(map[string]map[string][]byte{s.node: s.secrets})
	if err != nil {
		return err
	}
	if string(other.EncryptionKey) != string(certs.EncryptionKey) ||
		string(other.ServiceAccount.Key) != string(certs.ServiceAccount.Key) {
		return exit.New(exit.Input,
			fmt.Sprintf("%s and %s hold different keys of one cluster: "+
				"Secrets and tokens of the one could not be read with the other", s.path, dir),
			"move the state directory aside, to have it rebuilt from the archive")
	}
	return nil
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
