package host

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/base/sanitize"
)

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
