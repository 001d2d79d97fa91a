package fleet

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"

	"github.com/slipway/slipway/internal/client/kube"
)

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
