package host

import (
	"bytes"
	"context"
	"fmt"
	"net"
	"slices"
	"time"
)

// Options holds the address, the credentials and the bastions for an SSH connection to one machine. Zero durations and
// ports select the defaults.
type Options struct {
	Name         string  // declared node name, for messages; "" for the address alone
	Address      string  // IPv4, IPv6 (without brackets) or DNS name
	Port         int     // 22 by default
	User         string  // needs a POSIX login shell, and sudo unless it is root
	PrivateKey   string  // path; "" to use only the keys of the SSH agent
	KnownHosts   string  // path, for the machine and its bastions alike
	SudoPassword []byte  // nil if sudo needs none; a trailing newline is ignored
	Bastions     []Hop   // jump hosts, first to last
	AgentSocket  string  // of an SSH agent; "" for $SSH_AUTH_SOCK
	Shared       *Shared // nil to share nothing with other connections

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

// SSH is the [Host] for a remote machine. All commands share one SSH connection. It does not reconnect: once the
// connection is lost, every call returns the same [*UnreachableError].
type SSH struct {
	name     string
	user     string
	links    []*link // one per hop; the machine's own is last
	borrowed int     // how many of them are Shared's
	sudo     *sudo   // nil: logs in as root
	sessions chan struct{}
	endings  chan struct{}
}

// Connect logs in to the machine that o describes, through its bastions. Errors are
// *UnreachableError, *HostKeyError, a failed login, or about files that o names.
// ctx bounds connecting only.
func Connect(ctx context.Context, o Options) (*SSH, error) {
	o.setDefaults()
	s := &SSH{
		name:     displayName(o.Name, o.Address, o.Port),
		user:     o.User,
		sessions: make(chan struct{}, maxSessions),
		endings:  make(chan struct{}, 2),
	}
	if o.User != "root" {
		s.sudo = &sudo{host: s.name, user: o.User}
		if pw := bytes.TrimRight(o.SudoPassword, "\r\n"); len(pw) > 0 {
			s.sudo.password = bytes.Clone(pw)
		}
	}
	group := 0
	if o.Shared != nil {
		number, release := o.Shared.admit()
		defer release()
		group, s.borrowed = number/machinesPerBastionLogin, len(o.Bastions)
	}
	d, err := newDialer(o)
	if err != nil {
		return nil, err
	}
	defer d.keys.close()
	for i, hop := range o.hops() {
		var l *link
		if d.depth = i; i < s.borrowed {
			l, err = o.Shared.bastion(fmt.Sprint(group, o.KnownHosts, o.Bastions[:i+1]), func() (*link, error) {
				return d.dial(ctx, "bastion "+displayName("", hop.Address, hop.Port), s.last(), hop)
			})
		} else {
			l, err = d.dial(ctx, o.hopName(i), s.last(), hop)
		}
		if err != nil {
			s.Close()
			return nil, err
		}
		s.links = append(s.links, l)
	}
	return s, nil
}

func (o *Options) setDefaults() {
	if o.Port == 0 {
		o.Port = 22
	}
	if o.Timeout == 0 {
		o.Timeout = 10 * time.Second
	}
	if o.KeepAlive == 0 {
		o.KeepAlive = defaultKeepAlive
	}
	o.Bastions = slices.Clone(o.Bastions) // the caller's are not ours to change
	for i := range o.Bastions {
		if o.Bastions[i].Port == 0 {
			o.Bastions[i].Port = 22
		}
	}
}

// hops are the machines on the way, first to last: the bastions, and the machine itself.
func (o *Options) hops() []Hop {
	return append(slices.Clone(o.Bastions), Hop{o.Address, o.Port, o.User, o.PrivateKey})
}

// hopName is how messages call one of hops.
func (o *Options) hopName(i int) string {
	machine := displayName(o.Name, o.Address, o.Port)
	if i < len(o.Bastions) {
		return fmt.Sprintf("%s: bastion %s", machine, displayName("", o.Bastions[i].Address, o.Bastions[i].Port))
	}
	return machine
}

// last is the link to the machine itself, or nil before there is any.
func (s *SSH) last() *link {
	if len(s.links) == 0 {
		return nil
	}
	return s.links[len(s.links)-1]
}

// Dial implements Host: sshd on the machine connects to addr and passes the data on.
// It needs AllowTcpForwarding there.
func (s *SSH) Dial(ctx context.Context, network, addr string) (net.Conn, error) {
	conn, err := s.last().tunnel(ctx, network, addr)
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
