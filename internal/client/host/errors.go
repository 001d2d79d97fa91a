package host

import (
	"errors"
	"fmt"
	"net"
	"strconv"

	"golang.org/x/crypto/ssh"

	"github.com/slipway/slipway/internal/base/exit"
)

// Phase is the stage of an SSH connection in which a machine became unreachable.
type Phase string

// The phases, in order. PhaseLost can happen at any time after the login.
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
	// Inconclusive says that a ProxyCommand has failed, and may not have tried the machine at all.
	Inconclusive bool
}

func (e *UnreachableError) Error() string {
	return fmt.Sprintf("%s: %s: %v; %s", e.Host, e.Phase, e.Err, e.Phase.remedy())
}

// ExitCode is for exit.Code.
func (*UnreachableError) ExitCode() int { return exit.Machine }

func (e *UnreachableError) Unwrap() error { return e.Err }

// bastionError is a failure to log in to a bastion.
type bastionError struct{ error }

func (e bastionError) Unwrap() error { return e.error }

// IsInconclusive reports whether an error of [Connect] says nothing about the machine itself: a bastion or a
// ProxyCommand has failed, or the bastion has refused to forward.
func IsInconclusive(err error) bool {
	silence, silent := errors.AsType[*UnreachableError](err)
	refusal, refused := errors.AsType[*ssh.OpenChannelError](err)
	return errors.As(err, new(bastionError)) || silent && silence.Inconclusive || refused && refusal.Reason != ssh.ConnectionFailed
}

// displayName returns the name of a machine in messages: "cp-1 (10.0.0.11:22)", or the address alone.
func displayName(node, address string, port int) string {
	addr := net.JoinHostPort(address, strconv.Itoa(port))
	if node == "" {
		return addr
	}
	return node + " (" + addr + ")"
}
