package fleet

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"sync"
	"sync/atomic"

	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/base/wait"
	"github.com/slipway/slipway/internal/client/etcd"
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

// FindFastestAPI asks all connected control planes in parallel, and returns the client of the first API server that serves
// a read. A server that hangs causes no delay. connect makes the client for one machine.
func FindFastestAPI(ctx context.Context, f *Fleet, connect func(*Machine) (*kube.Client, error)) (*kube.Client, error) {
	ctx, found := context.WithCancel(ctx)
	defer found()
	var first atomic.Pointer[kube.Client]
	err := ForEach(f.connectedControlPlanes(), func(m *Machine) error {
		client, err := connect(m)
		if err != nil {
			return err
		}
		if err = client.CheckReadable(ctx); err == nil && first.CompareAndSwap(nil, client) {
			found()
		}
		return err
	})
	if client := first.Load(); client != nil {
		return client, nil
	}
	return nil, fmt.Errorf("no API server is ready: %w",
		cmp.Or(err, errors.New("none of the control planes was reached")))
}

// ReadyAPI returns a client of an API server that serves reads: the result of the one search after [PinAPI], or else
// that of a new [FindFastestAPI].
func ReadyAPI(ctx context.Context, f *Fleet) (*kube.Client, error) {
	if f.pinned != nil {
		return f.pinned()
	}
	return FindFastestAPI(ctx, f, (*Machine).API)
}

// PinAPI makes [Fleet.AnyAPI] and [ReadyAPI] search only once, and reuse the client or the error. Read-only commands
// use it, because in a broken cluster each search waits for its timeout.
func PinAPI(ctx context.Context, f *Fleet) {
	f.pinned = sync.OnceValues(func() (*kube.Client, error) { return FindFastestAPI(ctx, f, (*Machine).API) })
}

// RetryAPI repeats an idempotent request until an API server takes it, at most for the fleet's timeout.
// what names the condition in the error.
func (f *Fleet) RetryAPI(ctx context.Context, what string, request func(context.Context, *kube.Client) error) error {
	ctx, cancel := f.WithTimeout(ctx)
	defer cancel()
	return wait.Wait(ctx, event.Discard, wait.Condition{Name: what, Test: func(ctx context.Context) error {
		client, err := f.AnyAPI(ctx)
		if err != nil {
			return err
		}
		return request(ctx, client)
	}})
}

// AnyAPI asks the connected control planes in turn, and returns a client of the first API server that is ready. It
// returns f.KubeletAPI if that is set, and after [PinAPI] the result of the one search.
func (f *Fleet) AnyAPI(ctx context.Context) (*kube.Client, error) {
	if f.KubeletAPI != nil {
		return f.KubeletAPI, nil
	}
	if f.pinned != nil {
		return f.pinned()
	}
	var reasons []error
	for _, m := range f.ControlPlanes() {
		if m.Host == nil {
			continue
		}
		client, err := m.API()
		if err == nil {
			if err = client.CheckReady(ctx); err == nil {
				return client, nil
			}
		}
		reasons = append(reasons, NodeError(m.Node.Name, err))
	}
	if reasons == nil {
		return nil, errors.New("no API server is ready: none of the control planes was reached")
	}
	return nil, fmt.Errorf("no API server is ready: %w", errors.Join(reasons...))
}

// ReachAPI connects to the control planes with [RequireCluster], and returns a client of the first API server that is
// ready.
func ReachAPI(ctx context.Context, f *Fleet) (*kube.Client, error) {
	if err := RequireCluster(ctx, f); err != nil {
		return nil, err
	}
	client, err := f.AnyAPI(ctx)
	if err != nil { // why some do not answer matters only if none does
		return nil, cmp.Or(ConnectErrors(f), err)
	}
	return client, nil
}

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
