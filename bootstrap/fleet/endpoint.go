package fleet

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
	endpoint := f.input().Endpoint()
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
	dial := from.dialer() // a cancelled request may dial after the fleet is closed
	if err := checkReady(ctx, f, dial, f.input().AdminServerURL()); err != nil {
		return fmt.Errorf("%s, asked from %s: %w", f.input().Endpoint(), from.Node.Name, err)
	}
	return nil
}

// ServingEndpoint returns the cluster's endpoint as "HOST:PORT" if an API server of this cluster is ready there, and
// otherwise "". It asks from this process and from each connected machine.
func (f *Fleet) ServingEndpoint(ctx context.Context) string {
	var serves atomic.Bool
	var wg sync.WaitGroup
	for _, dial := range f.dialers() {
		wg.Go(func() {
			defer exit.OnPanic()
			if checkReady(ctx, f, dial, f.input().AdminServerURL()) == nil {
				serves.Store(true)
			}
		})
	}
	wg.Wait()
	if !serves.Load() {
		return ""
	}
	return f.input().Endpoint()
}

func (f *Fleet) input() *components.Input {
	return &components.Input{Cluster: f.Cluster, Certs: f.Certs}
}

// checkReady requests /readyz of the API server at the URL server, over a new connection.
func checkReady(ctx context.Context, f *Fleet, dial dialFunc, server string) error {
	transport := &http.Transport{
		DialContext:       dial,
		TLSClientConfig:   &tls.Config{RootCAs: f.CertPool(pki.KubernetesCA), MinVersion: tls.VersionTLS12},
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
