package host

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"sync/atomic"
	"time"

	"github.com/slipway/slipway/internal/base/askpass"
	"github.com/slipway/slipway/internal/client/sshconfig"
)

// Options holds the address, the credentials and the bastions for an SSH connection to one machine. Zero values select
// what Config says, and then the defaults.
type Options struct {
	Name         string  // node name, for messages; "" for the address alone
	Address      string  // IPv4, IPv6 (without brackets), DNS name or alias
	Port         int     // 22 by default
	User         string  // root by default; another user needs sudo or doas
	PrivateKey   string  // path; the keys of the SSH agent are tried after it
	KnownHosts   string  // path, for the machine and its bastions alike
	SudoPassword []byte  // its first line counts; nil if sudo needs none, or to ask
	Bastions     []Hop   // jump hosts, first to last
	Direct       bool    // use no ProxyJump and no ProxyCommand
	AgentSocket  string  // of an SSH agent; "" for IdentityAgent or $SSH_AUTH_SOCK
	Shared       *Shared // nil to share nothing with other connections

	// Config is the operator's SSH configuration, or nil.
	Config *sshconfig.Config
	// Alias is a name of the machine that the operator has declared, or "". Its settings in Config apply if it is
	// Address, or if its HostName is. No other name is looked up, because it may come from a cluster. If Address is such
	// a name, the settings for IP apply, and a ProxyCommand connects to IP.
	Alias string
	IP    netip.Addr
	// FormerAddress is where the machine was before, or "". Its keys in known_hosts count if Address has none.
	FormerAddress string
	// Asker asks for passphrases and passwords. If it is nil, a login that needs one fails.
	Asker *askpass.Asker
	// TunnelCommand returns a command that runs [ServeTunnels] on h, as root. It is called when sshd forbids
	// forwarding. If it is nil, Dial fails then.
	TunnelCommand func(ctx context.Context, h Host) ([]string, error)

	// Timeout limits connecting and logging in to each hop. The default is 10 seconds.
	Timeout time.Duration
	// KeepAlive is the interval of keep-alive requests on an idle connection. The default is 5 seconds. The connection
	// is closed after about three unanswered ones.
	KeepAlive time.Duration
}

// Hop holds the address and the login of one bastion (jump host). Its fields mean the same as in [Options].
type Hop struct {
	Address    string
	Port       int
	User       string
	PrivateKey string
}

// maxSessions leaves two of sshd's default MaxSessions (10) for ending commands.
const maxSessions = 8

// SSH is the [Host] for a remote machine. All commands share one SSH connection, unless the server allows too few
// sessions. It does not reconnect: once the connection is lost, every call returns the same [*UnreachableError].
type SSH struct {
	name     string
	user     string
	links    []*link // one per hop; the machine's own is last
	borrowed int     // how many of them are Shared's
	sudo     *sudo   // nil: logs in as root
	sessions chan struct{}
	endings  chan struct{}
	spares   spareLinks
	tunnels  agentTunnels

	startTimeout time.Duration // for the login shell to start the first command
	started      atomic.Bool   // a command has started, so the login runs what it is given
	restricted   atomic.Bool   // the login shell forbids exec
}

// Connect logs in to the machine that o describes, through its bastions. Errors are
// *UnreachableError, *HostKeyError, a failed login, or about files that o names.
// ctx bounds connecting only.
func Connect(ctx context.Context, o Options) (*SSH, error) {
	d := newDialer(o)
	number, release := d.shared.admit()
	defer release()
	route, err := o.resolve(ctx)
	if err != nil {
		return nil, err
	}
	last := len(route) - 1
	machine := route[last]
	s := &SSH{
		name: route.name(o.Name, last), user: machine.User, startTimeout: startTimeouts * d.timeout,
		sessions: make(chan struct{}, maxSessions), endings: make(chan struct{}, 2),
	}
	s.tunnels.command, s.tunnels.turn = o.TunnelCommand, make(chan struct{}, 1)
	if s.user != "root" {
		s.sudo = newSudo(s.name, s.user, o.SudoPassword, d.askerFor(machine))
	}
	if o.Shared != nil {
		s.borrowed = last
	}
	for i, hop := range route {
		var l *link
		via := s.last()
		if i < s.borrowed {
			l, err = o.Shared.bastion(fmt.Sprint(number/machinesPerBastionLogin, route[:i+1]), func() (*link, error) {
				return d.dial(ctx, "bastion "+hop.addr(), via, hop)
			})
		} else {
			l, err = d.dial(ctx, route.name(o.Name, i), via, hop)
		}
		if err != nil {
			s.Close()
			if hop.addr() != machine.addr() {
				err = bastionError{err}
			}
			return nil, err
		}
		s.links = append(s.links, l)
		if i == last {
			s.spares.turn = make(chan struct{}, 1)
			s.spares.dial = func(ctx context.Context) (*link, error) { return d.dial(ctx, s.name, via, hop) }
		}
	}
	return s, nil
}

// last is the link to the machine itself, or nil before there is any.
func (s *SSH) last() *link {
	if len(s.links) == 0 {
		return nil
	}
	return s.links[len(s.links)-1]
}

// Dial implements Host: sshd on the machine connects to addr and passes the data on.
// If sshd forbids that, the command of [Options.TunnelCommand] does it.
func (s *SSH) Dial(ctx context.Context, network, addr string) (net.Conn, error) {
	conn, err := s.last().tunnel(ctx, network, addr)
	if isProhibited(err) {
		conn, err = s.tunnelThroughAgent(ctx, network, addr)
	}
	if err != nil {
		if lost := s.Err(); lost != nil {
			return nil, lost
		}
		return nil, fmt.Errorf("%s: dial %s: %w", s, addr, err)
	}
	return conn, nil
}

// Err returns why the connection ended, or nil while it is up. If several hops are down, it reports the first.
func (s *SSH) Err() error {
	for _, l := range s.links {
		if err := l.lost(); err != nil {
			return err
		}
	}
	return nil
}

// String names the machine for messages: "cp-1 (10.0.0.11:22)".
func (s *SSH) String() string { return s.name }

// Close ends the connection; calls in flight return an *UnreachableError, and commands still
// running on the machine lose their streams but are not signalled: cancel them first.
// It may be called twice.
func (s *SSH) Close() error {
	for i := len(s.links) - 1; i >= s.borrowed; i-- {
		s.links[i].close(errClosed)
	}
	return nil
}
