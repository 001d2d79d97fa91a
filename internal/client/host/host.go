// Package host runs commands on one machine and opens network connections from it, over SSH or locally. Callers use the
// [Host] interface and need not know which.
package host

import (
	"context"
	"fmt"
	"io"
	"net"
	"path"
	"strings"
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
		if a == "-c" || quote(a) != a {
			break
		}
		words = append(words, a)
	}
	return strings.Join(words, " ")
}
