package fleet

import (
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"time"

	"github.com/slipway/slipway/components"
	"github.com/slipway/slipway/internal/base/wait"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/pki"
)

// EndpointCondition returns the condition that a ready API server answers at the cluster's endpoint. It returns nil
// unless the endpoint is a virtual IP or an external load balancer.
//
// The test connects from a worker, or else from the first machine, because the operator may be behind a bastion. An
// external load balancer counts too: the pod network and kube-proxy of every node depend on it.
func (f *Fleet) EndpointCondition() *wait.Condition {
	kind := f.Cluster.LoadBalancer.Kind
	if kind != config.VIP && kind != config.External {
		return nil
	}
	endpoint := (&components.Input{Cluster: f.Cluster, Certs: f.Certs}).Endpoint()
	return &wait.Condition{Name: "the endpoint " + endpoint + " answers", Test: func(ctx context.Context) error {
		from := f.Machines[0]
		if workers := f.WithRole(config.Worker); len(workers) > 0 {
			from = workers[0]
		}
		err := checkEndpoint(ctx, f, from)
		if err != nil && kind == config.External {
			return fmt.Errorf("your load balancer does not lead to the cluster: have it forward TCP to port 6443 "+
				"of every control plane: %w", err)
		}
		return err
	}}
}

// checkEndpoint requests /readyz at the endpoint, over a new connection from the machine from.
func checkEndpoint(ctx context.Context, f *Fleet, from *Machine) error {
	server, err := url.Parse((&components.Input{Cluster: f.Cluster, Certs: f.Certs}).AdminServerURL())
	if err != nil {
		return err
	}
	dial := from.dialer() // a cancelled request may dial after the fleet is closed
	transport := &http.Transport{
		DialContext: func(ctx context.Context, network, _ string) (net.Conn, error) {
			return dial(ctx, network, server.Host)
		},
		TLSClientConfig:   &tls.Config{RootCAs: f.CertPool(pki.KubernetesCA), MinVersion: tls.VersionTLS12},
		DisableKeepAlives: true, // a fresh connection each time, as a new client would make
	}
	ctx, cancel := context.WithTimeout(ctx, 3*time.Second)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, server.String()+"/readyz", nil)
	if err != nil {
		return err
	}
	answer, err := transport.RoundTrip(request)
	if err != nil {
		return fmt.Errorf("%s, asked from %s: %w", server.Host, from.Node.Name, err)
	}
	defer answer.Body.Close()
	if answer.StatusCode != http.StatusOK {
		return fmt.Errorf("%s, asked from %s: %s", server.Host, from.Node.Name, answer.Status)
	}
	return nil
}
