package fleet

import (
	"net/netip"

	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/client/etcd"
	"github.com/slipway/slipway/pki"
)

// Etcd returns a client of the etcd member on m. The client connects through m.Host, or directly if [Machine.IsRemote].
// The caller closes it.
func (m *Machine) Etcd() (*etcd.Client, error) {
	if m.IsRemote() {
		return m.fleet.EtcdAt(m.fleet.LocalNode, EtcdClientURL(m.Node.Address))
	}
	return m.fleet.ConnectEtcd(m.EtcdAccess())
}

// EtcdAt returns a direct client of the etcd member at url, with the client certificate of the control plane named
// self. The caller closes it.
func (f *Fleet) EtcdAt(self, url string) (*etcd.Client, error) {
	return f.ConnectEtcd(f.EtcdAccess(url, self))
}

// EtcdAccess returns the URL and the credentials of the etcd member on m, with a dialer that connects through m.Host.
func (m *Machine) EtcdAccess() etcd.Access {
	a := m.fleet.EtcdAccess(EtcdClientURL(m.Node.Address), m.Node.Name)
	if a.Cert == nil { // m is no longer declared and has no certificates; those of any control plane work
		a = m.fleet.EtcdAccess(a.Endpoint, m.fleet.Cluster.ControlPlanes()[0].Name)
	}
	a.Dial = m.dialer()
	return a
}

// EtcdAccess returns the settings for a client of the etcd member at url, with the client certificate of the named
// control plane. Every member accepts the certificate of any control plane. Cert is nil if f.Certs has none for that
// name.
func (f *Fleet) EtcdAccess(url, name string) etcd.Access {
	pair := f.Certs.NodeLeaves(name)[pki.EtcdHealthcheckClient]
	return etcd.Access{Endpoint: url, CA: f.Certs.TrustBundle(pki.EtcdCA), Cert: pair.Cert, Key: pair.Key, Dial: f.connector().Dial}
}

// EtcdClientURL returns the URL at which the etcd member with address a serves clients.
func EtcdClientURL(a netip.Addr) string {
	return "https://" + netip.AddrPortFrom(a, layout.EtcdClientPort).String()
}
