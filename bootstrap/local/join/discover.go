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
	"github.com/slipway/slipway/internal/check/preflight"
	"github.com/slipway/slipway/internal/client/kube"
	"github.com/slipway/slipway/pki"
)

// discoverTimeout is how long the endpoint may not answer. It is away for a moment while load balancers restart, as after an interrupted join.
const discoverTimeout = 20 * time.Second

// discover asks the endpoint for the cluster's certificate authority. It tries again while the endpoint is unreachable, but not after a refusal.
func discover(ctx context.Context, j Options, timeout time.Duration, sink event.Sink) (found *kube.Discovery, err error) {
	within, cancel := context.WithTimeout(ctx, min(discoverTimeout, timeout))
	defer cancel()
	waited := wait.Wait(within, sink, wait.Condition{Name: "the endpoint answers", Test: func(context.Context) error {
		found, err = kube.Discover(ctx, j.Endpoint, j.Token, j.CAHashes)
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

// guardClock refuses a clock that is too far from the cluster's: certificates would seem invalid. It comes before any certificate is checked.
func guardClock(skew time.Duration) error {
	if skew.Abs() <= preflight.MaxSkew {
		return nil
	}
	name, err := declaration.HostName()
	if err != nil {
		return err
	}
	way := "behind"
	if skew < 0 {
		way = "ahead of"
	}
	return fleet.Unfit(name, fmt.Sprintf("its clock is %s %s the cluster's: certificates would not be valid yet, or no longer", skew.Abs().Round(time.Second), way),
		"set up time synchronisation (apt-get install chrony), here or on the control planes, and join again")
}

// publicCerts returns what every machine may know of the cluster's PKI: the CA certificate and the cluster ID.
func publicCerts(ctx context.Context, client kubernetes.Interface, ca []byte) (*pki.Set, error) {
	certs, err := pki.FromCACertificate(ca)
	if err != nil {
		return nil, err
	}
	cm, err := declaration.ConfigMap(ctx, client)
	if err != nil {
		return nil, err
	}
	if err := certs.SetClusterID(cm.Data[components.ClusterIDKey]); err != nil {
		return nil, fmt.Errorf("read the cluster's declaration: %w", err)
	}
	return certs, nil
}
