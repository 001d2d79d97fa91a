package host

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

const (
	killGrace     = 2 * time.Second        // between SIGTERM and SIGKILL
	retryInterval = 300 * time.Millisecond // a command that is just starting may miss the first signal
	feedLinger    = 100 * time.Millisecond // for a stdin that is being read when the command ends
)

// job is one command in flight: its streams, and why it must end early if it must.
type job struct {
	host string
	Command
	ctx            context.Context // done when the caller cancels or a stream fails
	cancel         context.CancelCauseFunc
	failed         atomic.Bool // a stream of the caller's did
	stdout, stderr *outputWriter
	end            tail          // of stderr
	fed            chan struct{} // closed when Stdin is used up or given up
}

func newJob(ctx context.Context, host string, c Command) *job {
	j := &job{host: host, Command: c, fed: make(chan struct{})}
	j.ctx, j.cancel = context.WithCancelCause(ctx)
	outMu, errMu := &sync.Mutex{}, &sync.Mutex{}
	if same(c.Stdout, c.Stderr) {
		errMu = outMu
	}
	j.stdout = &outputWriter{name: "stdout", w: c.Stdout, mu: outMu, fail: j.fail}
	j.stderr = &outputWriter{name: "stderr", w: c.Stderr, mu: errMu, fail: j.fail, keep: &j.end}
	return j
}

// fail ends the command because a stream of the caller's failed.
func (j *job) fail(err error) {
	j.failed.Store(true)
	j.cancel(err)
}

func same(a, b io.Writer) bool {
	defer func() { _ = recover() }() // two equal types that cannot be compared are two writers
	return a != nil && a == b
}

// feed sends Stdin to w and closes it. A Stdin that fails ends the command: closing
// w would pass half the data off as all of it.
func (j *job) feed(w io.WriteCloser) {
	defer close(j.fed)
	sink := &errorWriter{w: w}
	if j.Stdin != nil {
		_, err := io.Copy(sink, j.Stdin)
		if sink.err != nil {
			return
		}
		if err != nil {
			j.fail(fmt.Errorf("read stdin: %w", err))
			return
		}
	}
	_ = w.Close() // fails only if the command is gone, and then its status tells
}

// errorWriter remembers a write error, so that a copy's read and write errors can be told apart.
type errorWriter struct {
	w   io.Writer
	err error
}

func (n *errorWriter) Write(p []byte) (int, error) {
	k, err := n.w.Write(p)
	n.err = err
	return k, err
}

// await returns the command's own outcome, or ends the command by signal ("TERM", then "KILL")
// once the job's context is done.
func (j *job) await(done <-chan error, signal func(name string) error) error {
	select {
	case err := <-done:
		j.close()
		if err != nil || !j.failed.Load() {
			return err
		}
	case <-j.ctx.Done():
		err := stop(done, signal)
		j.close()
		if err != nil {
			return fmt.Errorf("%w; ending it failed: %w", j.cause(), err)
		}
	}
	return j.cause()
}

func (j *job) cause() error {
	return fmt.Errorf("%s: %s: %w", j.host, j.Args[0], context.Cause(j.ctx))
}

// close detaches the caller's streams: none is touched after Run has returned, unless the call
// that touches it was already under way and blocks.
func (j *job) close() {
	j.stdout.shut.Store(true)
	j.stderr.shut.Store(true)
	select {
	case <-j.fed:
	case <-time.After(feedLinger):
	}
}

func (j *job) runError(status int) error {
	return &RunError{Host: j.host, Args: j.Args, Status: status, Stderr: j.end.String()}
}

// stop signals until done delivers: politely for the grace time, then with KILL.
func stop(done <-chan error, signal func(string) error) error {
	var err error
	for _, name := range []string{"TERM", "KILL"} {
		for start := time.Now(); time.Since(start) < killGrace; {
			err = signal(name)
			select {
			case <-done: //nolint:errcheck // the caller reports why it was ended
				return signal("KILL") // what the command left behind
			case <-time.After(retryInterval):
			}
		}
	}
	return errors.Join(errors.New("it does not end"), err)
}

// outputWriter passes writes on until its writer fails. It never returns an error, since a command
// that blocks on a full pipe could not be ended politely.
type outputWriter struct {
	name string
	w    io.Writer   // nil: discard
	mu   *sync.Mutex // one for both outlets where both have one writer
	keep *tail       // nil: none
	fail func(error)
	shut atomic.Bool // write nothing more
}

func (o *outputWriter) Write(p []byte) (int, error) {
	if o.keep != nil {
		o.keep.add(p)
	}
	if o.w == nil {
		return len(p), nil
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.shut.Load() {
		return len(p), nil
	}
	if _, err := o.w.Write(p); err != nil {
		o.shut.Store(true)
		o.fail(fmt.Errorf("write %s: %w", o.name, err))
	}
	return len(p), nil
}

// maxLine is what Linux allows one argument (MAX_ARG_STRLEN, with its NUL), and the whole command
// line is one argument of the remote user's shell.
const maxLine = 128 << 10

// validate returns an error if c has no program, or an argument with a NUL byte.
func (c Command) validate() error {
	if len(c.Args) == 0 || c.Args[0] == "" {
		return errors.New("run: no program named")
	}
	for i, a := range c.Args {
		if strings.ContainsRune(a, 0) {
			return fmt.Errorf("run %s: argument %d holds a NUL byte, which no program can receive", c.Args[0], i)
		}
	}
	return nil
}

// defaultOutputLimit is the default of [LimitedBuffer.Limit], in bytes.
const defaultOutputLimit = 64 << 20

// LimitedBuffer is a writer that collects the output of a command in memory, up to a limit. The limit keeps a compromised
// machine from exhausting the operator's memory. The zero value is ready to use.
type LimitedBuffer struct {
	Limit int // bytes; 0 means 64 MiB
	text  bytes.Buffer
}

// Write appends p. It returns an error, and appends nothing, if that would exceed the limit.
func (a *LimitedBuffer) Write(p []byte) (int, error) {
	if most := cmp.Or(a.Limit, defaultOutputLimit); a.text.Len()+len(p) > most {
		return 0, fmt.Errorf("the answer is larger than %d MiB", most>>20)
	}
	return a.text.Write(p)
}

// Bytes returns everything that was written.
func (a *LimitedBuffer) Bytes() []byte { return a.text.Bytes() }

const tailSize = 4 << 10

// tail keeps the end of what is added. Safe for concurrent use.
type tail struct {
	mu  sync.Mutex
	buf []byte // at most tailSize
	cut bool   // earlier bytes were dropped
}

func (t *tail) add(p []byte) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if len(p) > tailSize {
		p, t.cut = p[len(p)-tailSize:], true
	}
	if over := len(t.buf) + len(p) - tailSize; over > 0 {
		t.buf, t.cut = append(t.buf[:0], t.buf[over:]...), true
	}
	t.buf = append(t.buf, p...)
}

// String returns whole lines where it can.
func (t *tail) String() string {
	t.mu.Lock()
	defer t.mu.Unlock()
	if _, lines, ok := bytes.Cut(t.buf, []byte("\n")); t.cut && ok && len(lines) > 0 {
		return string(lines)
	}
	return string(t.buf)
}
