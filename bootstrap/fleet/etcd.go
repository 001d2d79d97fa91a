package fleet

import (
	"net/netip"

	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/client/etcd"
	"github.com/slipway/slipway/pki"
)

// Etcd is a client of m's etcd member, through its machine where there is a way.
func (m *Machine) Etcd() (*etcd.Client, error) {
	if m.IsRemote() {
		return m.fleet.EtcdAt(m.fleet.LocalNode, ClientURL(m.Node.Address))
	}
	return m.fleet.ConnectEtcd(m.MemberAccess())
}

// EtcdAt is a client of the etcd member at url, with self's certificate.
func (f *Fleet) EtcdAt(self, url string) (*etcd.Client, error) {
	return f.ConnectEtcd(f.EtcdAccess(url, self))
}

// MemberAccess is the way to m's own etcd member, through the connection to m.
func (m *Machine) MemberAccess() etcd.Access {
	a := m.fleet.EtcdAccess(ClientURL(m.Node.Address), m.Node.Name)
	if a.Cert == nil { // it left the file, and its certificates with it: another's do as well
		a = m.fleet.EtcdAccess(a.Endpoint, m.fleet.Cluster.ControlPlanes()[0].Name)
	}
	a.Dial = m.dialer()
	return a
}

// EtcdAccess is the way to the etcd member at url with the named control plane's certificate. Members ask who signed a client's
// certificate, and not whose it is; which one is here depends on where this runs.
func (f *Fleet) EtcdAccess(url, name string) etcd.Access {
	pair := f.Certs.NodeLeaves(name)[pki.EtcdHealthcheckClient]
	return etcd.Access{Endpoint: url, CA: f.Certs.CA(pki.EtcdCA).Cert, Cert: pair.Cert, Key: pair.Key}
}

func ClientURL(a netip.Addr) string {
	return "https://" + netip.AddrPortFrom(a, layout.EtcdClientPort).String()
}
