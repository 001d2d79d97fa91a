package join

import (
	"context"
	"errors"
	"fmt"
	"time"

	"k8s.io/client-go/kubernetes"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/state/declaration"
	"github.com/slipway/slipway/components"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/wait"
	"github.com/slipway/slipway/internal/client/kube"
	"github.com/slipway/slipway/pki"
)

// discoverTimeout is how long join retries an endpoint that does not answer. The endpoint is briefly down while load
// balancers restart, for example after an interrupted join.
const discoverTimeout = 20 * time.Second

// discover asks the endpoint for the cluster's certificate authority. It tries again while the endpoint is
// unreachable, but not after a refusal.
func discover(ctx context.Context, f *fleet.Fleet, o Options, sink event.Sink) (found *kube.Discovery, err error) {
	within, cancel := context.WithTimeout(ctx, min(discoverTimeout, f.WaitTimeout()))
	defer cancel()
	waited := wait.Wait(within, sink, wait.Condition{Name: "the endpoint answers", Test: func(context.Context) error {
		found, err = kube.Discover(ctx, f.ConnectAPI, o.Endpoint, o.Token, o.CAHashes)
		if errors.Is(err, kube.ErrNoAnswer) {
			return err
		}
		return nil
	}})
	if err != nil {
		return nil, err // it says more than the timeout
	}
	return found, waited
}

// publicCerts returns what every machine may know of the cluster's PKI: the CA certificate and the cluster ID.
func publicCerts(ctx context.Context, client kubernetes.Interface, ca []byte) (*pki.Set, error) {
	certs, err := pki.FromCACertificate(ca)
	if err != nil {
		return nil, err
	}
	cm, err := declaration.GetConfigMap(ctx, client)
	if err != nil {
		return nil, err
	}
	if err := certs.SetClusterID(cm.Data[components.ClusterIDKey]); err != nil {
		return nil, fmt.Errorf("read the cluster's declaration: %w", err)
	}
	return certs, nil
}
