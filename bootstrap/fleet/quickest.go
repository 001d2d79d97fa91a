package fleet

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/slipway/slipway/internal/client/kube"
)

// QuickestAPI asks all control planes that were reached at once, and returns the first client that is ready. One that hangs costs no time.
func QuickestAPI(ctx context.Context, f *Fleet, connect func(*Machine) (*kube.Client, error)) (*kube.Client, error) {
	ctx, found := context.WithCancel(ctx)
	defer found()
	var first atomic.Pointer[kube.Client]
	err := Each(slices.DeleteFunc(f.ControlPlanes(), func(m *Machine) bool { return m.Host == nil }), func(m *Machine) error {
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
	return nil, fmt.Errorf("no API server is ready: %w", cmp.Or(err, errors.New("none of the control planes was reached")))
}

// ReadyAPI returns the client that [PinAPI] has found, or else that of [QuickestAPI].
func ReadyAPI(ctx context.Context, f *Fleet) (*kube.Client, error) {
	if f.pinned != nil {
		return f.pinned()
	}
	return QuickestAPI(ctx, f, (*Machine).API)
}

// PinAPI makes AnyAPI search only once. That suits commands which only look: in a broken cluster each search waits for its timeout.
func PinAPI(ctx context.Context, f *Fleet) {
	f.pinned = sync.OnceValues(func() (*kube.Client, error) { return QuickestAPI(ctx, f, (*Machine).API) })
}
