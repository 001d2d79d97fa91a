package host

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/crypto/ssh"

	"github.com/slipway/slipway/internal/base/exit"
)

var errClosed = errors.New("connection closed by this side")

// defaultKeepAlive is how long a connection may be idle before a keep-alive request is sent.
const defaultKeepAlive = 5 * time.Second

// maxMissedKeepAlives is how many keep-alive requests in a row a machine may leave unanswered.
const maxMissedKeepAlives = 3

// link is an authenticated SSH connection to one hop.
type link struct {
	name   string
	client *ssh.Client
	pulse  *activityConn
	depth  int           // hops before this one
	over   chan struct{} // closed once the connection has ended

	once  sync.Once
	cause error // valid once over is closed
}

// activityConn records that bytes arrive, because a peer that is busy sending may answer requests late.
type activityConn struct {
	net.Conn
	received atomic.Bool
	failed   atomic.Pointer[error]
}

// readError returns the error with which a Read has failed, or nil.
func (p *activityConn) readError() error {
	if err := p.failed.Load(); err != nil {
		return *err
	}
	return nil
}

func (p *activityConn) Read(b []byte) (int, error) {
	n, err := p.Conn.Read(b)
	if n > 0 {
		p.received.Store(true)
	}
	if err != nil {
		failure := err
		p.failed.Store(&failure)
	}
	return n, err
}

// watch starts the goroutines that detect the end of the link. Later hops allow more missed keep-alives, so that a dead
// bastion is not mistaken for a dead machine behind it.
func (l *link) watch(every time.Duration) {
	go func() {
		defer exit.OnPanic()
		err := l.client.Wait()
		if err == nil || errors.Is(err, io.EOF) {
			err = errors.New("the machine closed the connection")
		}
		l.close(err)
	}()
	go func() {
		defer exit.OnPanic()
		l.keepAlive(every, maxMissedKeepAlives+l.depth)
	}()
}

func (l *link) keepAlive(every time.Duration, limit int) {
	ticker := time.NewTicker(every)
	defer ticker.Stop()
	asking := make(chan struct{}, 1)
	for missed := 0; missed < limit; {
		select {
		case <-l.over:
			return
		case <-ticker.C:
		}
		if l.pulse.received.Swap(false) {
			missed = 0
			continue
		}
		select {
		case asking <- struct{}{}:
			go func() {
				defer exit.OnPanic()
				// Any answer is a sign of life, and it is seen by pulse; so is a lost connection by Wait.
				_, _, _ = l.client.SendRequest("keepalive@openssh.com", true, nil)
				<-asking
			}()
		default: // the last one is still on its way
		}
		missed++
	}
	l.close(fmt.Errorf("no sign of life for %s", time.Duration(limit)*every))
}

// close ends the link; the first cause stands. Every session and tunnel on it ends.
func (l *link) close(cause error) {
	l.once.Do(func() {
		l.cause = &UnreachableError{Host: l.name, Phase: PhaseLost, Err: cause}
		close(l.over)
		// The transport itself: a polite goodbye would wait for a peer that may be dead.
		_ = l.pulse.Close()
	})
}

func (l *link) lost() error {
	select {
	case <-l.over:
		return l.cause
	default:
		return nil
	}
}

// confirmLost is like lost, but probes the connection first. Call it after a session broke.
func (l *link) confirmLost() error {
	if _, _, err := l.client.SendRequest("keepalive@openssh.com", true, nil); err != nil {
		<-l.over
	}
	return l.lost()
}

// tunnel connects from the machine to addr.
func (l *link) tunnel(ctx context.Context, network, addr string) (net.Conn, error) {
	ch, err := l.client.DialContext(ctx, network, addr)
	if err != nil {
		return nil, err
	}
	return newTunnel(ch, network, addr), nil
}
