package host

import (
	"fmt"
	"net"
	"strconv"
	"strings"

	"github.com/slipway/slipway/internal/base/exit"
)

// Phase is a step on the way to a usable connection.
type Phase string

// Phases in their order; PhaseLost is any time after them.
const (
	PhaseConnect   Phase = "TCP connect"
	PhaseHandshake Phase = "SSH handshake"
	PhaseAuth      Phase = "SSH authentication"
	PhaseCommand   Phase = "a command hangs"
	PhaseLost      Phase = "SSH connection lost"
)

func (p Phase) remedy() string {
	switch p {
	case PhaseConnect:
		return "check the address and port, that the machine is up, and that no firewall is in between"
	case PhaseHandshake:
		return "check that an SSH server answers on that port and is not refusing new connections (MaxStartups)"
	case PhaseAuth:
		return "check the machine's sshd log"
	case PhaseCommand:
		return "check the machine's disks and load; --timeout allows it more time"
	default:
		return "check the machine and its network, then run the same command again"
	}
}

// UnreachableError is a machine that cannot be talked to, or not any longer.
type UnreachableError struct {
	Host  string // as in Host.String; a bastion says whose it is
	Phase Phase  // what was waited for
	Err   error
}

func (e *UnreachableError) Error() string {
	return fmt.Sprintf("%s: %s: %v; %s", e.Host, e.Phase, e.Err, e.Phase.remedy())
}

// ExitCode is for exit.Code.
func (*UnreachableError) ExitCode() int { return exit.Machine }

func (e *UnreachableError) Unwrap() error { return e.Err }

// AuthError is a machine that refused every key, or for which there was none to offer.
type AuthError struct {
	Host  string
	User  string
	Tried []string // what was offered, in order: "key /home/a/.ssh/id_ed25519 (ssh-ed25519 SHA256:…)"
	Err   error    // nil: the machine accepted none of Tried
}

func (e *AuthError) Error() string {
	msg := fmt.Sprintf("%s: log in as %s", e.Host, e.User)
	if e.Err != nil {
		msg += ": " + e.Err.Error()
	}
	if len(e.Tried) > 0 {
		msg += ": tried " + strings.Join(e.Tried, ", ") +
			"; add one of these keys to that user's authorized_keys, or name another user or private key"
	}
	return msg
}

// ExitCode is for exit.Code.
func (*AuthError) ExitCode() int { return exit.Machine }

func (e *AuthError) Unwrap() error { return e.Err }

// SudoError is a machine whose user cannot become root.
type SudoError struct {
	Host   string
	User   string
	Reason string // what is wrong and how to mend it
	Err    error  // what sudo said
}

func (e *SudoError) Error() string {
	return fmt.Sprintf("%s: become root by sudo as %s: %s (%v)", e.Host, e.User, e.Reason, e.Err)
}

// ExitCode is for exit.Code.
func (*SudoError) ExitCode() int { return exit.Machine }

func (e *SudoError) Unwrap() error { return e.Err }

// name is how messages call a machine: "cp-1 (10.0.0.11:22)", or its address alone.
func name(node, address string, port int) string {
	addr := net.JoinHostPort(address, strconv.Itoa(port))
	if node == "" {
		return addr
	}
	return node + " (" + addr + ")"
}
