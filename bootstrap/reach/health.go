package reach

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"github.com/slipway/slipway/components"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/base/wait"
	"github.com/slipway/slipway/internal/client/etcd"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/pki"
)

// CheckAPIReady returns nil if the API server on m is ready.
func (m *Machine) CheckAPIReady(ctx context.Context) error {
	client, err := m.API()
	if err != nil {
		return err
	}
	return client.CheckReady(ctx)
}

// CheckEtcdHealthy returns nil if the etcd member on m is healthy, which needs a quorum.
func (m *Machine) CheckEtcdHealthy(ctx context.Context) error {
	client, err := m.Etcd()
	if err != nil {
		return err
	}
	err = client.CheckHealthy(ctx)
	return errors.Join(err, client.Close())
}

// EtcdStatus returns what the etcd member on m reports. It needs no quorum.
func (m *Machine) EtcdStatus(ctx context.Context) (etcd.Status, error) {
	client, err := m.Etcd()
	if err != nil {
		return etcd.Status{}, err
	}
	status, err := client.Status(ctx)
	return status, errors.Join(err, client.Close())
}

// IsServing reports whether m is a control plane of this cluster whose API server is ready or whose etcd member is
// healthy. Two such machines must not be disrupted at the same time.
func (m *Machine) IsServing(ctx context.Context) bool {
	return (m.FromKubeadm || m.Facts.Cluster == m.via.Certs.ClusterID()) &&
		(m.CheckAPIReady(ctx) == nil || m.CheckEtcdHealthy(ctx) == nil)
}

// ReadyConditions returns the conditions for a healthy control plane: m's etcd member votes, and its API server is
// ready.
func (m *Machine) ReadyConditions() []wait.Condition {
	return []wait.Condition{
		m.Condition("etcd member votes", m.CheckEtcdHealthy),
		m.Condition("API server is ready", m.CheckAPIReady),
	}
}

// Condition returns a condition whose test needs the connection to m. Nothing opens a lost connection again, so the wait
// ends with it.
func (m *Machine) Condition(name string, test func(context.Context) error) wait.Condition {
	return wait.Condition{Name: name, Node: m.Node.Name, Test: test, Hopeless: m.checkConnection}
}

// CheckNodesReady returns nil if the Nodes of all control planes and workers are Ready. Skipped machines do not count.
func (via *Reach) CheckNodesReady(ctx context.Context) error {
	SkipDisconnected(via)
	var names []string
	for _, m := range via.WithRole(config.ControlPlane, config.Worker) {
		names = append(names, m.Node.Name)
	}
	return via.API().CheckNodesReady(ctx, names)
}

// AnyServing reports whether [Machine.IsServing] is true for any control plane. It asks them in parallel.
func (via *Reach) AnyServing(ctx context.Context) bool {
	var serving atomic.Bool
	_ = ForEach(via.ControlPlanes(), func(m *Machine) error {
		if m.IsServing(ctx) {
			serving.Store(true)
		}
		return nil
	})
	return serving.Load()
}

// CheckNodeReady returns nil if m's Node is Ready.
func (m *Machine) CheckNodeReady(ctx context.Context) error {
	return m.via.API().CheckNodeReady(ctx, m.Node.Name)
}

// CheckEtcdHasLeader returns nil if the etcd member on m knows a leader. The member may be a learner.
func (m *Machine) CheckEtcdHasLeader(ctx context.Context) error {
	client, err := m.Etcd()
	if err != nil {
		return err
	}
	s, err := client.Status(ctx)
	if err == nil && s.Leader == 0 {
		err = errors.New("it has not found the others yet")
	}
	return errors.Join(err, client.Close())
}

// EndpointCondition returns the condition that a ready API server answers at the cluster's endpoint. It returns nil
// unless the endpoint is a virtual IP or an external load balancer.
//
// The test connects from a worker, or else from the first machine, because the operator may be behind a bastion. An
// external load balancer counts too: the pod network and kube-proxy of every node depend on it.
func (via *Reach) EndpointCondition() *wait.Condition {
	kind := via.Cluster.LoadBalancer.Kind
	if kind != config.VIP && kind != config.External {
		return nil
	}
	endpoint := via.input().Endpoint()
	return &wait.Condition{Name: "the endpoint " + endpoint + " answers", Test: func(ctx context.Context) error {
		from := via.Machines[0]
		if workers := via.WithRole(config.Worker); len(workers) > 0 {
			from = workers[0]
		}
		err := from.CheckEndpoint(ctx)
		if err != nil && kind == config.External {
			return fmt.Errorf("your load balancer does not lead to the cluster: have it forward TCP to port 6443 "+
				"of every control plane: %w", err)
		}
		return err
	}}
}

// CheckEndpoint requests /readyz at the endpoint, over a new connection from m.
func (m *Machine) CheckEndpoint(ctx context.Context) error {
	via, dial := m.via, m.dialer() // a cancelled request may dial after the reach is closed
	if err := checkReady(ctx, via, dial, via.input().AdminServerURL()); err != nil {
		return fmt.Errorf("%s, asked from %s: %w", via.input().Endpoint(), m.Node.Name, err)
	}
	return nil
}

// ServingEndpoint returns the cluster's endpoint as "HOST:PORT" if an API server of this cluster is ready there, and
// otherwise "". It asks from this process and from each connected machine.
func (via *Reach) ServingEndpoint(ctx context.Context) string {
	var serves atomic.Bool
	var wg sync.WaitGroup
	for _, dial := range via.dialers() {
		wg.Go(func() {
			defer exit.OnPanic()
			if checkReady(ctx, via, dial, via.input().AdminServerURL()) == nil {
				serves.Store(true)
			}
		})
	}
	wg.Wait()
	if !serves.Load() {
		return ""
	}
	return via.input().Endpoint()
}

func (via *Reach) input() *components.Input {
	return &components.Input{Cluster: via.Cluster, Certs: via.Certs}
}

// checkReady requests /readyz of the API server at the URL server, over a new connection.
func checkReady(ctx context.Context, via *Reach, dial dialFunc, server string) error {
	transport := &http.Transport{
		DialContext:       dial,
		TLSClientConfig:   &tls.Config{RootCAs: via.CertPool(pki.KubernetesCA), MinVersion: tls.VersionTLS12},
		DisableKeepAlives: true, // a fresh connection each time, as a new client would make
	}
	ctx, cancel := context.WithTimeout(ctx, 3*time.Second)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, server+"/readyz", nil)
	if err != nil {
		return err
	}
	answer, err := transport.RoundTrip(request)
	if err != nil {
		return err
	}
	defer answer.Body.Close()
	if answer.StatusCode != http.StatusOK {
		return errors.New(answer.Status)
	}
	return nil
}
