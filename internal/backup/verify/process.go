package verify

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"time"

	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/base/safefile"
	"github.com/slipway/slipway/internal/base/sanitize"
	"github.com/slipway/slipway/internal/bundle"
)

// extract writes a bundled executable to path. It verifies the checksum, and that no other user can replace the file.
func extract(b *bundle.Bundle, name, path string) error {
	binary, err := b.Program(name)
	if err != nil {
		return err
	}
	out, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o700)
	if err != nil {
		return err
	}
	if err := errors.Join(b.Extract(binary, out), out.Close()); err != nil {
		return err
	}
	if err := safefile.Check(path); err != nil {
		return fmt.Errorf("unpack programs, which are run then: name another folder with --scratch: %w", err)
	}
	return nil
}

// program is a running etcd or API server. It is killed when its context ends or this process exits.
type program struct {
	name  string
	log   string // path of what it says
	cmd   *exec.Cmd
	ended chan struct{}
}

// command returns a command for an unpacked program. It inherits no environment variables, such as proxy settings.
func (r *run) command(ctx context.Context, file string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, r.dir.Path(file), args...)
	cmd.Dir = r.dir.Path("")
	cmd.Env = []string{"HOME=" + cmd.Dir, "TMPDIR=" + cmd.Dir}
	cmd.SysProcAttr = isolatedProcAttr()
	cmd.WaitDelay = time.Second
	return cmd
}

func (r *run) start(ctx context.Context, name, file string, args ...string) (*program, error) {
	p := &program{name: name, log: r.dir.Path(name + ".log"), ended: make(chan struct{})}
	log, err := os.OpenFile(p.log, os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o600)
	if err != nil {
		return nil, err
	}
	defer log.Close() // the program has its own
	p.cmd = r.command(ctx, file, args...)
	p.cmd.Stdout, p.cmd.Stderr = log, log
	if err := p.cmd.Start(); err != nil {
		return nil, fmt.Errorf("start %s: %w", name, err)
	}
	go func() {
		defer exit.OnPanic()
		defer close(p.ended)
		_ = p.cmd.Wait() // how it ended is told by its state
	}()
	return p, nil
}

// stop kills the program and waits for it to exit.
func (p *program) stop() {
	_ = p.cmd.Process.Kill() // it may have ended
	<-p.ended
}

// alive returns nil while the program runs, and otherwise an error with the last line of its log.
func (p *program) alive() error {
	select {
	case <-p.ended:
		return fmt.Errorf("%s ended over the restored data (%s): %s", p.name, p.cmd.ProcessState.String(), p.lastLogLine())
	default:
		return nil
	}
}

// lastLogLine returns the last line of the program's log.
func (p *program) lastLogLine() string {
	text, err := os.ReadFile(p.log)
	if err != nil {
		return err.Error()
	}
	return lastLine(text)
}

func lastLine(text []byte) string {
	lines := bytes.Split(bytes.TrimSpace(text), []byte("\n"))
	return sanitize.Line(string(lines[len(lines)-1]))
}
