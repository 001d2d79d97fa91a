package restore

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"time"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/step/install"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/base/wait"
	"github.com/slipway/slipway/internal/client/kube"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/pki"
)

// relistProbe is a Service that did not exist before: it answers only through a kube-proxy that has read the restored
// data.
const relistProbe = "slipway-relisted"

// waitReady waits until the cluster is ready, and all components have read the restored data.
func (r *Restore) waitReady(ctx context.Context) error {
	if err := install.WaitRegistered(ctx, r.fleet); err != nil {
		return err
	}
	if err := install.RequireNetwork(ctx, r.fleet); errors.Is(err, install.ErrNoNetwork) {
		// The restore must end: until then, the apply that would bring a network is refused.
		r.fleet.Sink.Emit(event.Event{Kind: event.Warning, Message: err.Error() + ": " + exit.Remedy(err)})
		return nil
	} else if err != nil {
		return err
	}
	if err := install.WaitReady(ctx, r.fleet, r.desired, r.fleet.LocalNode); err != nil {
		return err
	}
	return waitRelisted(ctx, r.fleet, r.journal.Base)
}

// waitRelisted waits until all components work with the restored data, which begins with revision base. Kubelets,
// controllers and the scheduler must have renewed their leases; on every node a new Service must answer, and the
// cluster's DNS.
func waitRelisted(ctx context.Context, f *fleet.Fleet, base int64) error {
	nodes := f.WithRole(config.ControlPlane, config.Worker)
	conditions := []wait.Condition{{Name: "kubelets, controllers and scheduler have written since",
		Test: func(ctx context.Context) error {
			client, err := f.AnyAPI(ctx)
			if err != nil {
				return err
			}
			return client.CheckLeasesRenewed(ctx, fleet.Names(nodes), base)
		}}}
	return f.RunStage("relist", func(sink event.Sink) (err error) {
		client, address, err := createProbe(ctx, f)
		if err != nil {
			return err
		}
		defer func() { err = errors.Join(err, client.DeleteProbeService(context.WithoutCancel(ctx), relistProbe)) }()
		for _, m := range nodes {
			conditions = append(conditions,
				wait.Condition{Name: "a new Service answers through it", Node: m.Node.Name,
					Test: func(ctx context.Context) error {
						return checkProbe(ctx, f, m, address)
					}})
			// In a cluster made by hand, DNS may have run on a machine that is gone, and comes back only when its pods
			// are evicted.
			if f.LocalNode == "" {
				conditions = append(conditions,
					wait.Condition{Name: "Services answer through it", Node: m.Node.Name,
						Test: func(ctx context.Context) error {
							return install.CheckServices(ctx, f, m)
						}})
			}
		}
		ctx, cancel := f.WithTimeout(ctx)
		defer cancel()
		return wait.Wait(ctx, sink, conditions...)
	})
}

// createProbe creates the new Service, with all API servers behind it.
func createProbe(ctx context.Context, f *fleet.Fleet) (client *kube.Client, address string, err error) {
	if client, err = f.AnyAPI(ctx); err != nil {
		return nil, "", err
	}
	var servers []netip.Addr
	for _, m := range f.ControlPlanes() {
		servers = append(servers, m.Node.Address)
	}
	address, err = client.CreateProbeService(ctx, relistProbe, layout.APIServerPort, servers...)
	return client, address, err
}

// checkProbe sends a request from m to the API servers, through the address of the probe Service.
func checkProbe(ctx context.Context, f *fleet.Fleet, m *fleet.Machine, address string) error {
	h := m.Host // a cancelled request may dial after the fleet is closed
	transport := &http.Transport{
		DialContext: func(ctx context.Context, network, _ string) (net.Conn, error) {
			return h.Dial(ctx, network, address)
		},
		TLSClientConfig: &tls.Config{RootCAs: f.CertPool(pki.KubernetesCA), ServerName: "kubernetes",
			MinVersion: tls.VersionTLS12},
		DisableKeepAlives: true,
	}
	ctx, cancel := context.WithTimeout(ctx, 3*time.Second)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "https://"+address+"/readyz", nil)
	if err != nil {
		return err
	}
	answer, err := transport.RoundTrip(request)
	if err != nil {
		return fmt.Errorf("%s: %w", address, err)
	}
	defer answer.Body.Close()
	if answer.StatusCode != http.StatusOK {
		return fmt.Errorf("%s: %s", address, answer.Status)
	}
	return nil
}
