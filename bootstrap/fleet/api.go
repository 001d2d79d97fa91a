package fleet

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"

	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/client/kube"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/statedir"
	"github.com/slipway/slipway/pki"
)

// ControlPlanes are the machines of that role.
func (f *Fleet) ControlPlanes() []*Machine { return f.WithRole(config.ControlPlane) }

func (f *Fleet) WithRole(roles ...config.Role) []*Machine {
	var out []*Machine
	for _, m := range f.Machines {
		for _, role := range roles {
			if m.Node.Role == role && !m.Skipped() {
				out = append(out, m)
			}
		}
	}
	return out
}

// API is a client of m's own API server, through the connection to m: the operator needs no other way in.
func (m *Machine) API() (*kube.Client, error) {
	m.clients.Lock()
	defer m.clients.Unlock()
	if m.Kube != nil {
		return m.Kube, nil
	}
	a := adminAccess(m.fleet, m.Node.Address)
	a.Dial = m.dialer()
	client, err := m.fleet.connector().API(a)
	if m.Host != nil { // otherwise a later connection needs a new client
		m.Kube = client
	}
	return client, err
}

// APIAt is a client of the API server at one control plane's address, straight from this machine, if it says that it is ready.
func (f *Fleet) APIAt(ctx context.Context, address netip.Addr) (*kube.Client, error) {
	client, err := ClientAt(f, address)
	if err != nil {
		return nil, err
	}
	if err := client.CheckReady(ctx); err != nil {
		return nil, err
	}
	return client, nil
}

// ClientAt is a client of the API server at address, whether or not that answers.
func ClientAt(f *Fleet, address netip.Addr) (*kube.Client, error) {
	return f.connector().API(adminAccess(f, address))
}

func adminAccess(f *Fleet, address netip.Addr) kube.Access {
	admin := f.Certs.SharedLeaf(pki.SuperAdmin)
	return kube.Access{Server: APIURL(address), CA: f.Certs.CA(pki.KubernetesCA).Cert, Cert: admin.Cert, Key: admin.Key}
}

func APIURL(a netip.Addr) string {
	return "https://" + netip.AddrPortFrom(a, layout.APIServerPort).String()
}

// AnyAPI is a client of the first API server that is ready; on a worker, of the endpoint with the rights of its kubelet.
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

// ReachAPI is [ReachControlPlanes], and returns a client of the first API server that is ready.
func ReachAPI(ctx context.Context, f *Fleet) (*kube.Client, error) {
	if err := RequireCluster(ctx, f); err != nil {
		return nil, err
	}
	client, err := f.AnyAPI(ctx)
	if err != nil { // why some do not answer matters only if none does
		return nil, cmp.Or(Unreached(f), err)
	}
	return client, nil
}

// RequireCluster is [ReachControlPlanes] for a command that needs an existing cluster.
func RequireCluster(ctx context.Context, f *Fleet) error {
	err := ReachControlPlanes(ctx, f)
	if errors.Is(err, statedir.ErrEmpty) {
		return fmt.Errorf("read the cluster's certificates: %w, and no control plane that answers has them; apply the cluster first", err)
	}
	return err
}

// Registered are the names of the Nodes in the API.
func Registered(ctx context.Context, f *Fleet) (map[string]bool, error) {
	client, err := f.AnyAPI(ctx)
	if err != nil {
		return nil, err
	}
	return client.NodeNames(ctx)
}

// Bare reports whether no control plane was ever made for this cluster.
func (f *Fleet) Bare() bool {
	for _, m := range f.ControlPlanes() {
		if m.Facts.Cluster != "" || m.FromKubeadm {
			return false
		}
	}
	return true
}
