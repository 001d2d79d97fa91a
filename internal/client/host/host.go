// Package host runs commands on one machine and opens network connections from it, over SSH or locally. Callers use the
// [Host] interface and need not know which.
package host

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"path"
	"strconv"
	"strings"
	"time"

	"golang.org/x/crypto/ssh"

	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/base/shellquote"
)

// Command is one program to run on a host, as an argument vector: no shell interprets it.
// Args are visible to every user of the machine and in errors, so secrets go to Stdin only.
type Command struct {
	Args   []string
	Stdin  io.Reader // nil: empty
	Stdout io.Writer // nil: discarded
	Stderr io.Writer // nil: only the last lines are kept, for RunError
	Root   bool      // run as root, through sudo if the user is not root
}

// Host runs commands on one machine and dials from it. Implementations are safe for concurrent use, and parallel calls
// share one connection.
type Host interface {
	// Run runs c to its end. A non-zero exit is a *RunError; anything else that goes wrong
	// names the host. Cancelling ctx ends the remote command.
	Run(ctx context.Context, c Command) error
	// Dial connects from the host to addr ("10.0.0.11:6443"), tunnelled where the host is remote.
	Dial(ctx context.Context, network, addr string) (net.Conn, error)
	// String names the host for messages: "cp-1 (10.0.0.11:22)".
	String() string
	// Close ends the connection to the machine.
	Close() error
}

// RunError is a command that ran and failed.
type RunError struct {
	Host   string
	Args   []string
	Status int    // exit status; -1 when ended by a signal
	Stderr string // its last lines, at most 4 KiB
}

func (e *RunError) Error() string {
	msg := fmt.Sprintf("%s: %s: exit status %d", e.Host, commandName(e.Args), e.Status)
	if s := strings.TrimSpace(e.Stderr); s != "" {
		msg += ": " + s
	}
	return msg
}

// Remedy returns the [DiskRemedy] for what the command has said.
func (e *RunError) Remedy() string { return DiskRemedy(e.Host, e.Stderr) }

// DiskRemedy returns the way on if a program on the named host has said that a disk is full or read-only, and otherwise "".
func DiskRemedy(host, said string) string {
	const again = " Then run the same command again"
	switch said = strings.ToLower(said); {
	case saysFull(said):
		return "free some space on " + host + ": `df -h` and `df -i` there show which disk is full." + again
	case strings.Contains(said, "read-only file system"):
		return "`journalctl -k` on " + host + " shows whether the disk fails. If it is sound, mount it read-write." + again
	}
	return ""
}

// IsDiskFull reports whether err is that of a program which has found a disk full.
func IsDiskFull(err error) bool {
	failed, is := errors.AsType[*RunError](err)
	return is && saysFull(strings.ToLower(failed.Stderr))
}

func saysFull(said string) bool {
	return strings.Contains(said, "no space left on device") || strings.Contains(said, "disk quota exceeded")
}

// commandName returns a short name of a command for messages, such as "slipway node facts". It leaves out the
// environment, scripts and long lists of arguments, which would hide what the machine has said.
func commandName(args []string) string {
	for len(args) > 1 && (args[0] == "env" || strings.Contains(args[0], "=")) {
		args = args[1:]
	}
	if len(args) == 0 {
		return ""
	}
	if len(args) > 3 && args[1] == "-c" && strings.HasSuffix(args[0], "sh") { // a script is named by its $0
		return path.Base(args[3])
	}
	words := []string{path.Base(args[0])}
	if len(args) > 1 && args[1] == "node" { // the agent's file is named after its digest
		words[0] = "slipway"
	}
	for _, a := range args[1:min(len(args), 4)] {
		if a == "-c" || strings.Contains(a, "=") || shellquote.Word(a) != a {
			break
		}
		words = append(words, a)
	}
	return strings.Join(words, " ")
}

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

// Within calls do, which runs commands on h, with a context that ends after timeout. If do fails after that time, the
// error is an [*UnreachableError]. On a machine with a dead disk, sshd still answers while everything else hangs.
func Within(ctx context.Context, h Host, timeout time.Duration, do func(context.Context) error) error {
	within, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	err := do(within)
	if err != nil && within.Err() != nil && ctx.Err() == nil {
		return &UnreachableError{Host: h.String(), Phase: PhaseCommand, Err: fmt.Errorf("no progress for %s", timeout)}
	}
	return err
}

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

// NetworkOnly is a [Host] for another machine on which no command can be run. Its value is the machine's name. Dial connects
// directly from this machine, and Run always fails.
type NetworkOnly string

// Run implements [Host]. It always returns an error.
func (b NetworkOnly) Run(_ context.Context, c Command) error {
	return fmt.Errorf("%s: there is no way from this machine to run %s there", b, c.Args[0])
}

// Dial implements [Host]. It connects directly from this machine.
func (b NetworkOnly) Dial(ctx context.Context, network, addr string) (net.Conn, error) {
	conn, err := new(net.Dialer).DialContext(ctx, network, addr)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", b, err)
	}
	return conn, nil
}

// String names the machine for messages.
func (b NetworkOnly) String() string { return string(b) }

// Close implements Host; there is nothing to close.
func (b NetworkOnly) Close() error { return nil }
