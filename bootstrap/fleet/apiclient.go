package fleet

import (
	"context"
	"net/netip"

	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/client/kube"
	"github.com/slipway/slipway/pki"
)

// API returns an administrator's client of the API server on m. The client connects through m.Host, so the operator
// needs no route to the API. API sends no request, and may be called concurrently.
func (m *Machine) API() (*kube.Client, error) {
	m.kubeMu.Lock()
	defer m.kubeMu.Unlock()
	if m.Kube != nil {
		return m.Kube, nil
	}
	a := adminAccess(m.fleet, m.Node.Address)
	a.Dial = m.dialer()
	client, err := m.fleet.ConnectAPI(a)
	if m.Host != nil { // otherwise a later connection needs a new client
		m.Kube = client
	}
	return client, err
}

// Candidates returns the controller manager and the scheduler of m, an observed control plane. It sends no request.
func (m *Machine) Candidates() []kube.Candidate {
	candidate := func(name string, port int) kube.Candidate {
		a := adminAccess(m.fleet, m.Node.Address)
		a.Server, a.Dial = "https://"+layout.Loopback(port), m.dialer()
		return kube.Candidate{Name: name, Hostname: m.Facts.Hostname, Access: a}
	}
	return []kube.Candidate{
		candidate(layout.ControllerManager, layout.ControllerManagerPort), candidate(layout.Scheduler, layout.SchedulerPort),
	}
}

// ConnectReadyAPI returns an administrator's client of the API server at address, without an SSH tunnel. It fails unless that
// server is ready.
func (f *Fleet) ConnectReadyAPI(ctx context.Context, address netip.Addr) (*kube.Client, error) {
	client, err := NewAPIClient(f, address)
	if err != nil {
		return nil, err
	}
	if err := client.CheckReady(ctx); err != nil {
		return nil, err
	}
	return client, nil
}

// NewAPIClient returns an administrator's client of the API server at address, without an SSH tunnel. It sends no request.
func NewAPIClient(f *Fleet, address netip.Addr) (*kube.Client, error) {
	return f.ConnectAPI(adminAccess(f, address))
}

func adminAccess(f *Fleet, address netip.Addr) kube.Access {
	admin := f.Certs.SharedLeaf(pki.SuperAdmin)
	return kube.Access{Server: APIURL(address), CA: f.Certs.TrustBundle(pki.KubernetesCA), Cert: admin.Cert, Key: admin.Key}
}

// APIURL returns the URL of the API server on the control plane with address a.
func APIURL(a netip.Addr) string {
	return "https://" + netip.AddrPortFrom(a, layout.APIServerPort).String()
}

// ListNodeNames returns the set of the names of all Nodes in the API.
func ListNodeNames(ctx context.Context, f *Fleet) (map[string]bool, error) {
	client, err := f.AnyAPI(ctx)
	if err != nil {
		return nil, err
	}
	return client.NodeNames(ctx)
}
