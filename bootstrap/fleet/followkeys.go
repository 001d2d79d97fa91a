package fleet

import (
	"bytes"
	"fmt"

	"github.com/slipway/slipway/pki"
)

// FollowKeys gives f.Certs the newest keys that a connected control plane of this cluster has, after another operator has
// extended or rotated them. It also follows the access list. It saves both if the state directory may be written. It reads nothing: [Machine.ReadOwner]
// has fetched the keyrings. No other goroutine may use the fleet meanwhile.
func FollowKeys(f *Fleet) error {
	if f.Certs == nil || f.Certs.EncryptionKey == nil { // a worker that joined by hand has no keys
		return nil
	}
	before, confirmed := f.Certs.Serial(), false
	var unreadable error
	for _, m := range f.connectedControlPlanes() {
		if m.keyring == nil || m.CheckOwner() != nil {
			continue
		}
		theirs, err := pki.FromKeyring(m.keyring)
		if err != nil { // an apply writes it again
			Warn(f.Sink, fmt.Sprintf("%s on %s is ignored: %v", pki.KeyringPath, m.Node.Name, err))
			unreadable = UnfitError(m.Node.Name, fmt.Sprintf("%v, and no other control plane shows which keys are the newest", err),
				"nothing was changed. Copy "+pki.KeyringPath+" from another control plane. Or delete it, and apply from "+
					"a state directory that has seen the last rotation: older keys cannot read the Secrets")
			continue
		}
		confirmed = true
		if _, err := f.Certs.Follow(theirs); err != nil {
			return UnfitError(m.Node.Name,
				fmt.Sprintf("%v than those of the state directory or of another control plane", err),
				fmt.Sprintf("nothing was changed. If a thief has had this machine, take it out of the file. If the cluster "+
					"was restored without its latest keys, move the state directory away: mv %s %[1]s.old", f.Cluster.StateDir))
		}
	}
	if unreadable != nil && !confirmed {
		return unreadable
	}
	if !FollowAccessList(f) && f.Certs.Serial() == before {
		return nil
	}
	if err := f.UseKeys(f.Certs); err != nil || f.Dir == nil || f.ReadOnly {
		return err
	}
	return f.Dir.Save(f.Certs)
}

// UseKeys sets f.Certs to keys of the same cluster, and makes new clients use them. It saves nothing.
func (f *Fleet) UseKeys(keys *pki.Set) error {
	f.Certs = keys
	for _, m := range f.made {
		m.Kube = nil
	}
	return f.ensureClients()
}

// HasKeyring reports whether the machine had the keyring of the fleet's keys when it was connected.
func (m *Machine) HasKeyring() bool { return bytes.Equal(m.keyring, m.fleet.Certs.Keyring()) }
