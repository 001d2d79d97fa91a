package host

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"strconv"
	"sync/atomic"
	"time"

	"golang.org/x/crypto/ssh"
)

// dialer makes links. It is used by one goroutine.
type dialer struct {
	known     *knownHosts
	keys      *keyring
	timeout   time.Duration
	keepAlive time.Duration
	depth     int // hops before the next
}

// newDialer returns a dialer for the hops in o. The caller must close its keyring.
func newDialer(o Options) (*dialer, error) {
	known, err := o.Shared.knownHosts(o.KnownHosts)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", displayName(o.Name, o.Address, o.Port), err)
	}
	return &dialer{known: known, keys: newKeyring(o.AgentSocket), timeout: o.Timeout, keepAlive: o.KeepAlive}, nil
}

// reconnects is how often a server may hang up before it has shown its key: sshd does so at random
// while more than MaxStartups log in at once, as many do through one bastion.
const reconnects = 4

// dial logs in to hop, by way of via unless that is nil. The hop's host key is verified before
// authentication.
func (d *dialer) dial(ctx context.Context, name string, via *link, hop Hop) (*link, error) {
	offer, err := d.keys.load(hop.PrivateKey)
	if err != nil {
		return nil, authError(name, hop.User, nil, err)
	}
	var l *link
	err = d.connect(ctx, name, via, hop, func(limit context.Context, conn *activityConn, addr string) error {
		client, err := d.login(ctx, limit, name, conn, addr, hop.User, offer)
		if err == nil {
			l = &link{name: name, client: client, pulse: conn, over: make(chan struct{})}
			l.watch(d.keepAlive, d.depth)
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	d.depth++
	return l, nil
}

// connect opens a TCP connection to hop, through via unless that is nil, and passes it to talk. It reconnects if the
// server hangs up before it has shown its key. limit ends with the hop's timeout. If talk fails, the connection is
// closed.
func (d *dialer) connect(
	ctx context.Context, name string, via *link, hop Hop,
	talk func(limit context.Context, conn *activityConn, addr string) error,
) error {
	limit, cancel := context.WithTimeout(ctx, d.timeout)
	defer cancel()
	addr := net.JoinHostPort(hop.Address, strconv.Itoa(hop.Port))
	for try := 0; ; try++ {
		conn, err := d.transport(limit, via, addr)
		if err != nil {
			if via != nil && via.lost() != nil {
				return via.lost()
			}
			return d.unreachable(ctx, limit, name, PhaseConnect, err)
		}
		if err = talk(limit, conn, addr); err == nil {
			return nil
		}
		_ = conn.Close()
		var early *UnreachableError
		if try == reconnects || !errors.As(err, &early) || early.Phase != PhaseHandshake {
			return err
		}
		select {
		case <-limit.Done():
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

func (d *dialer) transport(ctx context.Context, via *link, addr string) (*activityConn, error) {
	var conn net.Conn
	var err error
	if via != nil {
		conn, err = via.tunnel(ctx, "tcp", addr)
	} else {
		nd := net.Dialer{KeepAliveConfig: net.KeepAliveConfig{
			Enable: true, Idle: d.keepAlive, Interval: d.keepAlive, Count: maxMissedKeepAlives,
		}}
		conn, err = nd.DialContext(ctx, "tcp", addr)
	}
	if err != nil {
		return nil, err
	}
	return &activityConn{Conn: conn}, nil
}

// login does the SSH handshake and authentication on conn.
func (d *dialer) login(
	ctx, limit context.Context, name string, conn net.Conn, addr, user string, offer *offer,
) (*ssh.Client, error) {
	stop := context.AfterFunc(limit, func() { _ = conn.Close() })
	defer stop()
	var verified atomic.Bool
	var refused atomic.Pointer[HostKeyError]
	config := &ssh.ClientConfig{
		User:              user,
		Auth:              []ssh.AuthMethod{ssh.PublicKeys(offer.signers...)},
		HostKeyAlgorithms: d.known.algorithms(addr),
		HostKeyCallback: func(_ string, _ net.Addr, key ssh.PublicKey) error {
			if err := d.known.check(name, addr, key); err != nil {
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
	c, chans, reqs, err := ssh.NewClientConn(conn, addr, config)
	if err == nil && !stop() {
		_ = c.Close()
		err = limit.Err()
	}
	switch {
	case err == nil:
		return ssh.NewClient(c, chans, reqs), nil
	case refused.Load() != nil:
		return nil, refused.Load()
	case !verified.Load():
		return nil, d.unreachable(ctx, limit, name, PhaseHandshake, err)
	case limit.Err() != nil || isNetworkError(err):
		return nil, d.unreachable(ctx, limit, name, PhaseAuth, err)
	default:
		return nil, authError(name, user, offer.names, err)
	}
}

// isNetworkError reports whether err is a failure of the transport, as opposed to a refusal by the server.
func isNetworkError(err error) bool {
	var network net.Error
	return errors.As(err, &network) || errors.Is(err, io.EOF) || errors.Is(err, io.ErrClosedPipe)
}

// unreachable names what was waited for. The caller's own cancelling is no fault of the machine.
func (d *dialer) unreachable(ctx, limit context.Context, name string, phase Phase, err error) error {
	var network net.Error // a dial may see the deadline before its context does
	late := limit.Err() != nil || errors.As(err, &network) && network.Timeout()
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
