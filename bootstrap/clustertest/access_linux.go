package clustertest

import (
	"bytes"
	"errors"
	"time"

	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/pki"
	"github.com/slipway/slipway/pki/access"
)

// accessKeys returns the keys of the machine's access list. No list fits those of a damaged keyring.
func (m *machine) accessKeys() access.Keys {
	keys, _ := pki.AccessKeysOf(m.file(pki.KeyringPath), m.file(layout.PKI+"/ca.key"))
	return keys
}

// accessList returns the machine's access list. One that cannot be read is empty.
func (m *machine) accessList() access.List {
	if text := m.file(access.ListPath); text == nil || bytes.Equal(text, access.List{}.Encode(access.Keys{})) {
		return access.List{} // most tests have no entries, and need not parse the keyring
	}
	list, _ := access.Decode(m.file(access.ListPath), m.accessKeys())
	return list
}

// hasAccess reports whether the machine's access list has all entries of the list in text.
func (m *machine) hasAccess(text []byte) bool {
	keys := m.accessKeys()
	own, err := access.Decode(m.file(access.ListPath), keys)
	more, moreErr := access.Decode(text, keys)
	return errors.Join(err, moreErr) == nil && own.Covers(more, time.Now())
}

func (m *machine) writeFile(path string, content []byte) {
	r := node.Resource{File: &node.File{Path: path, Content: content}}
	m.resources[r.ID()] = r
}

// storeAccess models apiaccess.Store.
func (m *machine) storeAccess(text []byte) error {
	more, err := access.Decode(text, m.accessKeys())
	if err == nil {
		m.writeFile(access.ListPath, m.accessList().Merge(more, time.Now()).Encode(m.accessKeys()))
	}
	return err
}

// mergeAccess models apiaccess.Update.
func (m *machine) mergeAccess(text []byte) error {
	if err := m.storeAccess(text); err != nil || !m.accessList().MayRenameAdmin() {
		return err
	}
	ca := pki.KeyPair{Cert: m.file(layout.PKI + "/ca.crt"), Key: m.file(layout.PKI + "/ca.key")}
	conf, err := pki.ReissueAdminKubeconfig(m.file(layout.AdminConf), m.accessList().AdminName(), ca, time.Now())
	if conf != nil {
		m.writeFile(layout.AdminConf, conf)
	}
	return err
}

// hasReissuedAdmin models apiaccess.HasReissuedAdmin.
func (m *machine) hasReissuedAdmin(wanted []byte) bool {
	list := m.accessList()
	return list.MayRenameAdmin() &&
		pki.IsReissueOf(m.file(layout.AdminConf), wanted, list.AdminName(), m.file(layout.PKI+"/ca.crt"), time.Now())
}

// denies reports whether a control plane refuses the kubelet of worker, which then cannot be drained.
func (w *World) denies(worker *machine) bool {
	for _, m := range w.machines {
		if _, denied := m.accessList().FindDenial(access.NodePrefix + worker.name); denied {
			return true
		}
	}
	return false
}
