package reach

import (
	"cmp"
	"context"
	"errors"
	"net/netip"
	"slices"

	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/base/wait"
	"github.com/slipway/slipway/internal/client/etcd"
	"github.com/slipway/slipway/internal/client/kube"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/pki"
)

var errNoKeys = errors.New("the cluster's keys are not known")

// API returns an administrator's client of the API server on m. The client connects through m.Host, so the operator
// needs no route to the API. It connects directly to a machine that is out of reach. API sends no request, and may be called concurrently.
//
// It does not use the endpoint, which may be broken or not yet built. A rollout must also ask each control plane by itself.
func (m *Machine) API() (*kube.Client, error) {
	m.kubeMu.Lock()
	defer m.kubeMu.Unlock()
	if m.Kube != nil {
		return m.Kube, nil
	}
	if m.via.Certs == nil {
		return nil, errNoKeys
	}
	a := adminAccess(m.via, m.Node.Address)
	if m.via.Reaches(m.Node) {
		a.Dial = m.dialer()
	}
	client, err := m.via.ConnectAPI(a)
	if m.Host != nil { // otherwise a later connection needs a new client
		m.Kube = client
	}
	return client, err
}

// Candidates returns the controller manager and the scheduler of m, an observed control plane. It sends no request.
func (m *Machine) Candidates() []kube.Candidate {
	candidate := func(name string, port int) kube.Candidate {
		a := adminAccess(m.via, m.Node.Address)
		a.Server, a.Dial = "https://"+layout.Loopback(port), m.dialer()
		return kube.Candidate{Name: name, Hostname: m.Facts.Hostname, Access: a}
	}
	return []kube.Candidate{
		candidate(layout.ControllerManager, layout.ControllerManagerPort), candidate(layout.Scheduler, layout.SchedulerPort),
	}
}

func adminAccess(via *Reach, address netip.Addr) kube.Access {
	admin := via.Certs.SharedLeaf(pki.SuperAdmin)
	return kube.Access{Server: APIURL(address), CA: via.Certs.TrustBundle(pki.KubernetesCA), Cert: admin.Cert, Key: admin.Key}
}

// APIURL returns the URL of the API server on the control plane with address a.
func APIURL(a netip.Addr) string {
	return "https://" + netip.AddrPortFrom(a, layout.APIServerPort).String()
}

// API returns the client of the cluster's API, which changes between the servers of the connected control planes: see
// [kube.Failover]. On a worker it is via.KubeletAPI. API sends no request, and may be called concurrently.
func (via *Reach) API() *kube.Client {
	if via.KubeletAPI != nil {
		return via.KubeletAPI
	}
	var servers []kube.Server
	for _, m := range via.connectedControlPlanes() {
		client, err := m.API()
		servers = append(servers, kube.Server{Name: m.Node.Name, Client: client, Err: err})
	}
	via.apiMu.Lock()
	defer via.apiMu.Unlock()
	if !via.api.Uses(servers) {
		via.api = kube.Failover(servers...)
	}
	return via.api
}

// PlanesAPI returns a client like that of [Reach.API] for control planes that are not the reach's machines. It connects to
// their own addresses, because the endpoint may move while load balancers are reconfigured. It prefers the node that this
// process runs on. The error is [kube.ErrNoAPI] if none of them is ready.
func (via *Reach) PlanesAPI(ctx context.Context, planes []config.Node) (*kube.Client, error) {
	var servers []kube.Server
	for _, n := range planes {
		at := len(servers)
		if n.Name == via.LocalNode {
			at = 0
		}
		client, err := via.ConnectAPI(adminAccess(via, n.Address))
		servers = slices.Insert(servers, at, kube.Server{Name: n.Name, Client: client, Err: err})
	}
	client := kube.Failover(servers...)
	if err := client.CheckServing(ctx); err != nil {
		return nil, err
	}
	return client, nil
}

// HeartbeatCondition returns the condition that the node's kubelet renews its Lease. It serves one wait.
func (via *Reach) HeartbeatCondition(node string) wait.Condition {
	check := kube.NewHeartbeatCheck(node)
	return wait.Condition{Name: "its kubelet is at work", Node: node, Test: func(ctx context.Context) error { return check(ctx, via.API()) }}
}

// API connects to the control planes with [RequireCluster], and returns [Reach.API] if a server is ready.
func API(ctx context.Context, via *Reach) (*kube.Client, error) {
	if err := RequireCluster(ctx, via); err != nil {
		return nil, err
	}
	if err := via.API().CheckServing(ctx); err != nil { // why some do not answer matters only if none does
		return nil, cmp.Or(ConnectErrors(via), err)
	}
	return via.API(), nil
}

// Etcd returns a client of the etcd member on m. The client connects through m.Host, or directly if m is out of reach.
// The caller closes it.
func (m *Machine) Etcd() (*etcd.Client, error) {
	if o := m.via.observation; o != nil && m.Host != nil {
		return o.etcdClient(m)
	}
	return m.connectEtcd()
}

func (m *Machine) connectEtcd() (*etcd.Client, error) {
	if !m.via.Reaches(m.Node) {
		return m.via.EtcdAt(m.via.LocalNode, EtcdClientURL(m.Node.Address))
	}
	return m.via.ConnectEtcd(m.EtcdAccess())
}

// EtcdAt returns a direct client of the etcd member at url, with the client certificate of the control plane named
// self. The caller closes it.
func (via *Reach) EtcdAt(self, url string) (*etcd.Client, error) {
	return via.ConnectEtcd(via.EtcdAccess(url, self))
}

// EtcdAccess returns the URL and the credentials of the etcd member on m, with a dialer that connects through m.Host.
func (m *Machine) EtcdAccess() etcd.Access {
	a := m.via.EtcdAccess(EtcdClientURL(m.Node.Address), m.Node.Name)
	if a.Cert == nil { // m is no longer declared and has no certificates; those of any control plane work
		a = m.via.EtcdAccess(a.Endpoint, m.via.Cluster.ControlPlanes()[0].Name)
	}
	a.Dial, a.Nearby = m.dialer(), m.NearbyEtcd(a)
	return a
}

// NearbyEtcd returns a client of member that runs on m. It is nil if m is not connected, or if the command runs on a node.
func (m *Machine) NearbyEtcd(member etcd.Access) etcd.Nearby {
	if m.Host == nil || m.via.LocalNode != "" {
		return nil
	}
	return m.Agent.Etcd(member)
}

// EtcdAccess returns the settings for a client of the etcd member at url, with the client certificate of the named
// control plane. Every member accepts the certificate of any control plane. Cert is nil if via.Certs has none for that
// name.
func (via *Reach) EtcdAccess(url, name string) etcd.Access {
	pair := via.Certs.NodeLeaves(name)[pki.EtcdHealthcheckClient]
	return etcd.Access{Endpoint: url, CA: via.Certs.TrustBundle(pki.EtcdCA), Cert: pair.Cert, Key: pair.Key, Dial: via.connector().Dial}
}

// EtcdClientURL returns the URL at which the etcd member with address a serves clients.
func EtcdClientURL(a netip.Addr) string {
	return "https://" + netip.AddrPortFrom(a, layout.EtcdClientPort).String()
}
