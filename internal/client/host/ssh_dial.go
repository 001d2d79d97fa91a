package host

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"golang.org/x/crypto/ssh"

	"github.com/slipway/slipway/internal/base/askpass"
	"github.com/slipway/slipway/internal/base/exit"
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
		Config:            secureAlgorithms(),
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

// secureAlgorithms returns all that x/crypto has without known weakness. Its defaults leave some out, such as the larger
// Diffie-Hellman groups, which are all that some hardened servers allow.
func secureAlgorithms() ssh.Config {
	all := ssh.SupportedAlgorithms()
	return ssh.Config{KeyExchanges: all.KeyExchanges, Ciphers: all.Ciphers, MACs: all.MACs}
}

// isNetworkError reports whether err is a failure of the transport, as opposed to a refusal by the server.
func isNetworkError(err error) bool {
	var network net.Error
	return errors.As(err, &network) || errors.Is(err, io.EOF) || errors.Is(err, io.ErrClosedPipe)
}

// unreachable names what was waited for. The caller's own cancelling is no fault of the machine, and a machine with other
// algorithms has answered: neither is an [UnreachableError].
func (d *dialer) unreachable(ctx context.Context, clock *loginClock, name string, phase Phase, err error) error {
	if e, ok := errors.AsType[*ssh.AlgorithmNegotiationError](err); ok {
		return exit.Errorf(exit.Machine, "%s: no common SSH algorithm for %s: the server offers %s; Slipway offers %s", name, e.What,
			sanitize.Line(strings.Join(e.RequestedAlgorithms, ", ")), strings.Join(e.SupportedAlgorithms, ", ")).
			WithRemedy("allow one of Slipway's in the server's sshd_config")
	}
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

// confirmTimeout is how long an SSH agent may take to sign. It may wait for a touch or a confirmation.
const confirmTimeout = time.Minute

// loginClock limits the time for which a server may keep a login waiting. The operator's time does not count.
type loginClock struct {
	limit     context.Context // ends when the time is up
	cancel    context.CancelFunc
	timer     *time.Timer
	timeout   time.Duration
	suspended time.Duration // in all
}

func newLoginClock(ctx context.Context, timeout time.Duration) *loginClock {
	limit, cancel := context.WithCancel(ctx)
	return &loginClock{limit: limit, cancel: cancel, timer: time.AfterFunc(timeout, cancel), timeout: timeout}
}

func (c *loginClock) allow(d time.Duration) { c.timer.Reset(d) }

func (c *loginClock) restart() { c.allow(c.timeout) }

func (c *loginClock) suspend() (resume func()) {
	c.timer.Stop()
	since := time.Now()
	return func() {
		c.suspended += time.Since(since)
		c.restart()
	}
}

func (c *loginClock) stop() {
	c.timer.Stop()
	c.cancel()
}

// proxyConn is a connection through the standard streams of a ProxyCommand.
type proxyConn struct {
	net.Conn
	cmd    *exec.Cmd
	stderr *outputWriter
	end    func()
	ended  chan struct{}
}

// startProxy runs command in the operator's shell. The command stays in this process group, so it can use the terminal.
func startProxy(command, addr string) (*proxyConn, error) {
	p := &proxyConn{ended: make(chan struct{}), stderr: &outputWriter{keep: new(tail)}}
	stdout, w, err := os.Pipe() // with StdoutPipe, Wait would drop what is not read yet
	if err != nil {
		return nil, err
	}
	defer w.Close()
	p.cmd = exec.Command(cmp.Or(os.Getenv("SHELL"), "/bin/sh"), "-c", "exec "+command)
	p.cmd.Stdout, p.cmd.Stderr, p.cmd.WaitDelay = w, p.stderr, proxyGrace
	stdin, err := p.cmd.StdinPipe()
	if err == nil {
		err = p.cmd.Start()
	}
	if err != nil {
		return nil, errors.Join(fmt.Errorf("start ProxyCommand: %w", err), stdout.Close())
	}
	go func() {
		defer exit.OnPanic()
		_ = p.cmd.Wait() // explain reads the status
		close(p.ended)
	}()
	p.Conn = newTunnel(streams{stdout, stdin}, "tcp", addr)
	p.end = sync.OnceFunc(func() {
		_ = p.cmd.Process.Signal(syscall.SIGHUP) // as ssh does; it fails if the command has ended
		time.AfterFunc(killGrace, func() { _ = p.cmd.Process.Kill() })
	})
	return p, nil
}

// proxyGrace is how long a ProxyCommand may take to end after it has closed its output.
const proxyGrace = 200 * time.Millisecond

// Close ends the connection and the command.
func (p *proxyConn) Close() error {
	p.end()
	return p.Conn.Close()
}

// explain adds what the command has said to the error of a failed handshake. A command that cannot be run says nothing
// about the machine, so that is no [UnreachableError]. final reports that another try is useless, or may lock an account.
func (p *proxyConn) explain(e *UnreachableError) (final bool, _ error) {
	status := -1
	select {
	case <-p.ended:
		status = p.cmd.ProcessState.ExitCode()
	case <-time.After(proxyGrace):
	}
	said := cmp.Or(sanitize.Line(p.stderr.keep.String()), "nothing")
	if status == 126 || status == 127 {
		return true, exit.Errorf(exit.Machine, "%s: ProxyCommand cannot be run: %s", e.Host, said).
			WithRemedy("install its program, or correct the SSH configuration")
	}
	e.Err = fmt.Errorf("%w (ProxyCommand said: %s)", e.Err, said)
	stderr := p.stderr.keep.String()
	denied := strings.Contains(strings.ToLower(stderr), "permission denied")
	e.Inconclusive = denied || !connectFailure.MatchString(gatewayFailure.ReplaceAllString(stderr, ""))
	return denied || !e.Inconclusive, e
}

var (
	// connectFailure matches what a proxy says about an address that does not answer.
	connectFailure = regexp.MustCompile(`(?i)connection refused|(connection|operation) timed out|no route to host`)
	// gatewayFailure matches what ssh says if it does not reach the jump host itself.
	gatewayFailure = regexp.MustCompile(`(?m)^ssh: connect to host .*|.*during banner exchange.*`)
)

// streams joins two pipes into one connection.
type streams struct {
	io.ReadCloser
	io.WriteCloser
}

func (s streams) Close() error { return errors.Join(s.WriteCloser.Close(), s.ReadCloser.Close()) }
