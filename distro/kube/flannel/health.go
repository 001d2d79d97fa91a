package flannel

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"sync/atomic"
	"time"
)

// health answers /healthz while the process runs, and /readyz once pods of this node can start.
type health struct {
	ready    atomic.Bool
	podRange atomic.Pointer[netip.Prefix] // nil until it is read from the Node
	policies func() error                 // nil unless they are enforced; set before anything is served
}

// listen takes address at once, so that a taken port is an error before anything else is done.
// Calling the function it returns serves until ctx ends.
func (h *health) listen(address string) (serve func(context.Context) error, err error) {
	listener, err := net.Listen("tcp", address)
	if err != nil {
		return nil, fmt.Errorf("serve health: %w", err)
	}
	mux := http.NewServeMux()
	mux.HandleFunc("/healthz", func(w http.ResponseWriter, _ *http.Request) { fmt.Fprintln(w, "ok") })
	mux.HandleFunc("/readyz", func(w http.ResponseWriter, _ *http.Request) {
		if !h.ready.Load() {
			http.Error(w, "the pod network is not up yet", http.StatusServiceUnavailable)
			return
		}
		if h.policies != nil {
			if err := h.policies(); err != nil {
				http.Error(w, err.Error(), http.StatusServiceUnavailable)
				return
			}
		}
		fmt.Fprintln(w, "ok")
	})
	server := &http.Server{Handler: mux, ReadHeaderTimeout: 5 * time.Second}
	return func(ctx context.Context) error {
		stop := context.AfterFunc(ctx, func() { server.Close() })
		defer stop()
		if err := server.Serve(listener); !errors.Is(err, http.ErrServerClosed) {
			return fmt.Errorf("serve health on %s: %w", address, err)
		}
		return nil
	}, nil
}
