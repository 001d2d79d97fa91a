package fleet

import (
	"context"
	"errors"
	"net"
	"sync"
	"time"

	"github.com/slipway/slipway/internal/client/host"
)

// KeepConnected makes m connect again whenever its connection has broken, such as after a reboot. The request that
// meets the break still fails. Clients of m's API server and etcd member that are made afterwards survive the break,
// and so does the cluster's Lease. If m has no connection, the first request makes one; the caller must then check the
// owner.
func (m *Machine) KeepConnected() {
	if _, kept := m.Host.(*redialingHost); kept {
		return
	}
	name := m.Node.Name
	if m.Host != nil {
		name = m.Host.String()
	}
	m.setHost(&redialingHost{
		name: name, current: m.Host, turn: make(chan struct{}, 1),
		connect: func(ctx context.Context) (host.Host, error) { return m.fleet.Dial(ctx, m.Node) },
	})
	m.ConnectErr, m.Kube = nil, nil
}

// redialingHost is a [host.Host] that replaces its connection after that has broken.
type redialingHost struct {
	name    string
	connect func(context.Context) (host.Host, error)
	turn    chan struct{} // full while a request gets the connection
	failed  time.Time     // when connecting last failed; guarded by turn

	mu      sync.Mutex
	current host.Host // nil while there is none
	closed  bool
}

// redialPause is the time after a failed attempt to connect. A machine that boots refuses logins, and sshd locks out
// a client that fails too often.
const redialPause = 2 * time.Second

var errClosed = errors.New("the connection to the machine is closed")

// get returns the connection, and connects if there is none.
func (r *redialingHost) get(ctx context.Context) (host.Host, error) {
	select {
	case r.turn <- struct{}{}:
		defer func() { <-r.turn }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	r.mu.Lock()
	h, closed := r.current, r.closed
	r.mu.Unlock()
	if closed {
		return nil, errClosed
	}
	if h != nil {
		return h, nil
	}
	select {
	case <-time.After(time.Until(r.failed.Add(redialPause))):
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	h, err := r.connect(ctx)
	if err != nil {
		r.failed = time.Now()
		return nil, err
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.closed {
		return nil, errors.Join(errClosed, h.Close())
	}
	r.current = h
	return h, nil
}

// dropIfBroken forgets h if err says that it has broken.
func (r *redialingHost) dropIfBroken(h host.Host, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if IsUnreachable(err) && r.current == h {
		_ = h.Close() // it is broken
		r.current = nil
	}
}

func (r *redialingHost) Run(ctx context.Context, c host.Command) error {
	h, err := r.get(ctx)
	if err != nil {
		return err
	}
	err = h.Run(ctx, c)
	r.dropIfBroken(h, err)
	return err
}

func (r *redialingHost) Dial(ctx context.Context, network, address string) (net.Conn, error) {
	h, err := r.get(ctx)
	if err != nil {
		return nil, err
	}
	conn, err := h.Dial(ctx, network, address)
	r.dropIfBroken(h, err)
	return conn, err
}

func (r *redialingHost) String() string { return r.name }

func (r *redialingHost) Close() error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.closed = true; r.current == nil {
		return nil
	}
	return r.current.Close()
}
