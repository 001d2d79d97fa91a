package host

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"sync/atomic"
	"time"

	"golang.org/x/crypto/ssh"

	"github.com/slipway/slipway/internal/base/askpass"
	"github.com/slipway/slipway/internal/base/sanitize"
)

// dialer makes links. It is safe for concurrent use.
type dialer struct {
	shared      *Shared
	asker       *askpass.Asker
	agentSocket string
	timeout     time.Duration
	keepAlive   time.Duration
}

func newDialer(o Options) *dialer {
	return &dialer{
		shared: cmp.Or(o.Shared, new(Shared)), asker: o.Asker, agentSocket: o.AgentSocket,
		timeout: cmp.Or(o.Timeout, 10*time.Second), keepAlive: cmp.Or(o.KeepAlive, defaultKeepAlive),
	}
}

// askerFor returns nil if the settings of t forbid questions.
func (d *dialer) askerFor(t target) *askpass.Asker {
	if t.BatchMode {
		return nil
	}
	return d.asker
}

// errTryAgain says that a server has hung up during authentication, and that another connection may succeed.
var errTryAgain = errors.New("the login needs another connection")

// dial logs in to t, by way of via unless that is nil. The host key is verified before authentication.
func (d *dialer) dial(ctx context.Context, name string, via *link, t target) (l *link, err error) {
	known, err := d.shared.knownKeys(t)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	a := &authenticator{target: t, who: t.User + " on " + name, asker: d.askerFor(t)}
	a.keys, a.notes = d.identities(ctx, t, a.asker)
	fresh := *a
	for err = errTryAgain; errors.Is(err, errTryAgain); {
		err = d.connect(ctx, name, via, t, func(clock *loginClock, conn *activityConn) error {
			a.begin(clock, conn)
			client, err := d.login(ctx, name, known, a)
			if err == nil {
				l = &link{name: name, client: client, pulse: conn, over: make(chan struct{})}
				if via != nil {
					l.depth = via.depth + 1
				}
				l.watch(d.keepAlive)
			} else if errors.As(err, new(*UnreachableError)) && clock.suspended > d.timeout && !a.repeated {
				// sshd hangs up after LoginGraceTime. The operator's answers are remembered.
				*a = fresh
				a.repeated, err = true, errTryAgain
			}
			return err
		})
	}
	return l, err
}

// reconnects is how often a server may hang up before it has shown its key: sshd does so at random
// while more than MaxStartups log in at once, as many do through one bastion.
const reconnects = 4

// connect opens a connection to t, through via unless that is nil, and passes it to talk. It reconnects if the server
// hangs up before it has shown its key. If talk fails, the connection is closed.
func (d *dialer) connect(
	ctx context.Context, name string, via *link, t target, talk func(*loginClock, *activityConn) error,
) error {
	if t.proxyCommand != "" {
		defer d.shared.admitProxy()()
	}
	clock := newLoginClock(ctx, d.timeout)
	defer clock.stop()
	for try := 0; ; try++ {
		conn, err := d.transport(clock.limit, via, t)
		if err != nil {
			if via != nil && via.lost() != nil {
				return via.lost()
			}
			return d.unreachable(ctx, clock, name, PhaseConnect, err)
		}
		if err = talk(clock, &activityConn{Conn: conn}); err == nil {
			return nil
		}
		early, ok := errors.AsType[*UnreachableError](err)
		final := try == reconnects
		if proxy, proxied := conn.(*proxyConn); proxied && ok {
			var useless bool
			useless, err = proxy.explain(early)
			final = final || useless
		}
		_ = conn.Close()
		if final || !errors.As(err, &early) || early.Phase != PhaseHandshake {
			return err
		}
		select {
		case <-clock.limit.Done():
			return err
		case <-time.After(backoff(try)):
		}
	}
}

// backoff returns a random delay, so that clients that were refused together do not retry together.
func backoff(try int) time.Duration {
	step := 200 * time.Millisecond << try
	return step/2 + rand.N(step)
}

func (d *dialer) transport(ctx context.Context, via *link, t target) (net.Conn, error) {
	switch {
	case via != nil:
		conn, err := via.tunnel(ctx, "tcp", t.addr())
		if isProhibited(err) {
			err = fmt.Errorf("the bastion forbids forwarding (AllowTcpForwarding, PermitOpen or the key's options): %w", err)
		}
		return conn, err
	case t.proxyCommand != "":
		return startProxy(t.proxyCommand, t.addr())
	}
	nd := net.Dialer{KeepAliveConfig: net.KeepAliveConfig{
		Enable: true, Idle: d.keepAlive, Interval: d.keepAlive, Count: maxMissedKeepAlives,
	}}
	return nd.DialContext(ctx, "tcp", t.addr())
}

// login does the SSH handshake and authentication on the connection of a.
func (d *dialer) login(ctx context.Context, name string, known *knownKeys, a *authenticator) (*ssh.Client, error) {
	clock, conn := a.clock, a.conn
	stop := context.AfterFunc(clock.limit, func() { _ = conn.Close() })
	defer stop()
	var verified atomic.Bool
	var refused atomic.Pointer[HostKeyError]
	var banner tail
	config := &ssh.ClientConfig{
		User:              a.target.User,
		AuthCallback:      func(state *ssh.ClientAuthContext) (ssh.AuthMethod, error) { return a.next(ctx, state) },
		BannerCallback:    func(text string) error { banner.add([]byte(text)); return nil },
		HostKeyAlgorithms: known.algorithms(),
		HostKeyCallback: func(_ string, _ net.Addr, key ssh.PublicKey) error {
			if err := known.check(name, key); err != nil {
				refused.Store(err)
				return err
			}
			verified.Store(true)
			return nil
		},
	}
	// Hundreds of megabytes go through: the cipher that hardware helps with comes first.
	config.Ciphers = []string{
		ssh.CipherAES128GCM, ssh.CipherAES256GCM, ssh.CipherChaCha20Poly1305,
		ssh.CipherAES128CTR, ssh.CipherAES256CTR,
	}
	c, chans, reqs, err := ssh.NewClientConn(conn, a.target.addr(), config)
	if err == nil && !stop() {
		_ = c.Close()
		err = clock.limit.Err()
	}
	switch {
	case err == nil:
		return ssh.NewClient(c, chans, reqs), nil
	case refused.Load() != nil:
		return nil, refused.Load()
	case !verified.Load():
		return nil, d.unreachable(ctx, clock, name, PhaseHandshake, err)
	case clock.limit.Err() == nil && a.canContinue(err):
		return nil, errTryAgain
	case clock.limit.Err() != nil || isNetworkError(err):
		if said := sanitize.Line(banner.String()); said != "" && clock.limit.Err() == nil {
			// PAM shows why it refuses an account, and sshd then hangs up.
			err = fmt.Errorf("the machine closed the connection after it said: %s", said)
		}
		return nil, d.unreachable(ctx, clock, name, PhaseAuth, err)
	default:
		return nil, a.failure(name, banner.String(), err)
	}
}

// isNetworkError reports whether err is a failure of the transport, as opposed to a refusal by the server.
func isNetworkError(err error) bool {
	var network net.Error
	return errors.As(err, &network) || errors.Is(err, io.EOF) || errors.Is(err, io.ErrClosedPipe)
}

// unreachable names what was waited for. The caller's own cancelling is no fault of the machine.
func (d *dialer) unreachable(ctx context.Context, clock *loginClock, name string, phase Phase, err error) error {
	var network net.Error // a dial may see the deadline before its context does
	late := clock.limit.Err() != nil || errors.As(err, &network) && network.Timeout()
	switch {
	case errors.Is(ctx.Err(), context.Canceled):
		return fmt.Errorf("%s: %s: %w", name, phase, context.Cause(ctx))
	case ctx.Err() != nil:
		err = fmt.Errorf("no answer in the time that was left: %w", context.Cause(ctx))
	case late:
		err = fmt.Errorf("no answer within %s", d.timeout)
	case errors.Is(err, io.EOF):
		err = errors.New("the machine closed the connection")
	}
	return &UnreachableError{Host: name, Phase: phase, Err: err}
}
