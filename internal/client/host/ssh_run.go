package host

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"golang.org/x/crypto/ssh"

	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/base/sanitize"
	"github.com/slipway/slipway/internal/base/shellquote"
)

// Run implements [Host]. At most eight commands run at once, and further ones wait. A missing program is a [*RunError]
// with status 127. A failure of the login, of sudo or of the connection is never a RunError.
func (s *SSH) Run(ctx context.Context, c Command) error {
	if err := c.validate(); err != nil {
		return fmt.Errorf("%s: %w", s, err)
	}
	select {
	case s.sessions <- struct{}{}:
	case <-s.last().over:
		return s.Err()
	case <-ctx.Done():
		return fmt.Errorf("%s: %s: %w", s, c.Args[0], context.Cause(ctx))
	}
	defer func() { <-s.sessions }()
	root := c.Root && s.sudo != nil
	if root {
		if err := s.sudo.verify(ctx, s.runPlain); err != nil {
			return err
		}
	}
	return s.run(ctx, c, root)
}

// PrepareRoot finds out how the user becomes root, and asks for a sudo password if one is needed. Call it before
// commands that have a time limit, so that the operator's time does not count. timeout limits each command that it
// runs. It does nothing for root. If sudo refuses, the commands that need root report that.
func (s *SSH) PrepareRoot(ctx context.Context, timeout time.Duration) error {
	if s.sudo == nil {
		return nil
	}
	err := s.sudo.verify(ctx, func(ctx context.Context, c Command) error {
		return Within(ctx, s, timeout, func(ctx context.Context) error { return s.runPlain(ctx, c) })
	})
	s.sudo.mu.Lock()
	defer s.sudo.mu.Unlock()
	if s.sudo.refused != nil {
		return nil
	}
	return err
}

func (s *SSH) runPlain(ctx context.Context, c Command) error { return s.run(ctx, c, false) }

// run runs c in a session of its own.
func (s *SSH) run(ctx context.Context, c Command, root bool) error {
	id, restricted := newRunID(), s.restricted.Load()
	line := s.line(c.Args, root, id)
	if len(line) >= maxLine {
		return fmt.Errorf("%s: %s: command line of %d bytes, at most %d are possible: pass data on stdin",
			s, c.Args[0], len(line), maxLine-1)
	}
	j := newJob(ctx, s.name, c)
	defer j.cancel(nil)
	session, l, err := s.newSession(j.ctx)
	if err != nil {
		if j.ctx.Err() != nil {
			return j.cause()
		}
		return s.explain(j, l, err)
	}
	defer session.Close()
	login := newLoginOutput(id, j.stdout, j.stderr)
	session.Stdout, session.Stderr = login.stdout, login.stderr
	stdin, err := session.StdinPipe()
	if err != nil {
		return s.explain(j, l, err)
	}
	done := make(chan error, 1)
	go func() {
		defer exit.OnPanic()
		done <- start(session, line, func() {
			switch {
			case !s.awaitStart(j, login):
				close(j.fed)
			case root && !s.sendPassword(j.ctx, stdin, login, id):
				close(j.fed)
				_ = stdin.Close() // sudo fails, and says why
			default:
				j.feed(stdin)
			}
		})
	}()
	err = s.explain(j, l, j.await(done, func(signal string) error { return s.signal(session, root, signal, id) }))
	if _, exited := errors.AsType[*RunError](err); login.hasStarted() || err != nil && !exited {
		return err
	}
	if !restricted && !s.started.Load() && strings.Contains(login.said(), "exec: restricted") {
		s.restricted.Store(true)
		return s.run(ctx, c, root) // nothing of its stdin was read
	}
	return s.loginError(login.said())
}

// start runs line in session to its end, with feed at work beside it.
func start(session *ssh.Session, line string, feed func()) error {
	if err := session.Start(line); err != nil {
		return fmt.Errorf("start: %w", err)
	}
	go func() {
		defer exit.OnPanic()
		feed()
	}()
	return session.Wait()
}

// openSession opens a session or gives up when ctx is done.
func (l *link) openSession(ctx context.Context) (*ssh.Session, error) {
	type opened struct {
		session *ssh.Session
		err     error
	}
	result := make(chan opened, 1)
	go func() {
		defer exit.OnPanic()
		session, err := l.client.NewSession()
		result <- opened{session, err}
	}()
	select {
	case o := <-result:
		return o.session, o.err
	case <-ctx.Done():
		go func() {
			defer exit.OnPanic()
			if o := <-result; o.err == nil {
				_ = o.session.Close() // unused
			}
		}()
		return nil, context.Cause(ctx)
	}
}

// signal sends a signal to all that a command started. sshd itself signals only for users other
// than root and only its own child, so a second session looks for the command's mark.
func (s *SSH) signal(session *ssh.Session, root bool, signal, id string) error {
	_ = session.Signal(ssh.Signal(signal)) // reaches the command where no second session is to be had
	ctx, cancel := context.WithTimeout(context.Background(), killGrace)
	defer cancel()
	select {
	case s.endings <- struct{}{}:
	case <-ctx.Done():
		return ctx.Err()
	}
	defer func() { <-s.endings }()
	reaper, _, err := s.newSession(ctx)
	if err != nil {
		return err
	}
	defer reaper.Close()
	own := newRunID()
	login := newLoginOutput(own, io.Discard, io.Discard)
	reaper.Stdout = login.stdout
	stdin, err := reaper.StdinPipe()
	if err != nil {
		return err
	}
	stop := context.AfterFunc(ctx, func() { _ = reaper.Close() })
	defer stop()
	return start(reaper, s.line(killCommand(signal, id), root, own), func() {
		if root {
			s.sendPassword(ctx, stdin, login, own) // the reaper's status tells
		}
		_ = stdin.Close()
	})
}

// explain turns what the SSH library says of a command into this package's errors.
func (s *SSH) explain(j *job, l *link, err error) error {
	if err == nil {
		return nil
	}
	var exit *ssh.ExitError
	if errors.As(err, &exit) {
		if exit.Signal() != "" {
			return j.runError(-1)
		}
		return j.runError(exit.ExitStatus())
	}
	if j.ctx.Err() != nil && errors.Is(err, context.Cause(j.ctx)) {
		return err // the caller canceled
	}
	var missing *ssh.ExitMissingError
	if errors.As(err, &missing) || errors.Is(err, io.EOF) || l.lost() != nil {
		own := l.confirmLost()
		if lost := cmp.Or(s.Err(), own); lost != nil {
			return lost
		}
		return fmt.Errorf("%s: %s: ended without an exit status; it or its session was killed", s, j.Args[0])
	}
	return fmt.Errorf("%s: %s: %w", s, j.Args[0], err)
}

// spareLinks are further logins to a machine whose sshd allows fewer sessions than Slipway needs (MaxSessions). Waiting
// for a free session would not do, because some commands run until others have ended.
type spareLinks struct {
	dial  func(context.Context) (*link, error)
	turn  chan struct{} // guards links
	links []*link
}

// maxSpareLinks is enough for one session on each: the commands, those that end them, and the tunnels.
const maxSpareLinks = maxSessions + 4

// newSession opens a session, and returns the link that carries it. It logs in once more if all links refuse. The link
// is never nil.
func (s *SSH) newSession(ctx context.Context) (*ssh.Session, *link, error) {
	main, spares := s.last(), &s.spares
	session, err := main.openSession(ctx)
	if _, refused := errors.AsType[*ssh.OpenChannelError](err); !refused {
		return session, main, err
	}
	select {
	case spares.turn <- struct{}{}:
		defer func() { <-spares.turn }()
	case <-ctx.Done():
		return nil, main, context.Cause(ctx)
	}
	spares.links = slices.DeleteFunc(spares.links, func(l *link) bool { return l.lost() != nil })
	// sshd frees the slot of a closed session a moment later, so the first link gets another try.
	for _, l := range append([]*link{main}, spares.links...) {
		if session, err = l.openSession(ctx); err == nil || ctx.Err() != nil {
			return session, l, err
		}
	}
	if len(spares.links) < maxSpareLinks {
		l, dialErr := spares.dial(ctx)
		if dialErr != nil {
			return nil, main, fmt.Errorf("sshd allows no further session (MaxSessions), and another login failed: %w", dialErr)
		}
		go func() {
			defer exit.OnPanic()
			select {
			case <-main.over:
				l.close(errClosed)
			case <-l.over:
			}
		}()
		if session, err = l.openSession(ctx); err == nil {
			spares.links = append(spares.links, l)
			return session, l, nil
		}
		l.close(errClosed)
	}
	return nil, main, exit.Errorf(exit.Machine, "sshd refuses to open a session: %w", err).
		WithRemedy("check that MaxSessions in the machine's sshd_config is at least 1")
}

// line returns the command line for the login shell.
//
// The login shell may be any shell, so it only starts sh with one encoded word. Just before the command starts, sh
// prints a marker on both streams. What comes before the marker is from the login or from sudo.
func (s *SSH) line(args []string, root bool, id string) string {
	script := prelude(id)
	mark := `printf "<%s>" $` + runVariable + `; printf "<%s>" $` + runVariable + " >&2; "
	if root {
		args = s.sudo.wrap(script+mark, args, id)
	} else {
		script += mark
	}
	line := `sh -c 'eval "$(printf %b "$1")"' sh '` + escapeOctal(script+"exec "+shellquote.Join(args...)) + "'"
	if !s.restricted.Load() {
		line = "exec " + line
	}
	return line
}

// escapeOctal encodes text for printf %b. In single quotes, the result means the same to sh, csh and fish.
func escapeOctal(text string) string {
	var out strings.Builder
	for _, c := range []byte(text) {
		if c < ' ' || c > '~' || c == '\'' || c == '\\' || c == '!' {
			fmt.Fprintf(&out, `\0%03o`, c)
		} else {
			out.WriteByte(c)
		}
	}
	return out.String()
}

// loginOutput separates what a login prints from the output of the command.
type loginOutput struct{ stdout, stderr *markedWriter }

func newLoginOutput(id string, stdout, stderr io.Writer) loginOutput {
	marker := []byte("<" + id + ">")
	return loginOutput{
		&markedWriter{marker: marker, w: stdout, found: make(chan struct{})},
		&markedWriter{marker: marker, w: stderr, found: make(chan struct{})},
	}
}

// hasStarted reports whether the command has started.
func (o loginOutput) hasStarted() bool { return isClosed(o.stdout.found) }

// said returns the end of what the login has printed, as one printable line.
func (o loginOutput) said() string {
	text := o.stdout.before.String() + "\n" + o.stderr.before.String()
	return sanitize.Line(text[max(0, len(text)-sanitize.MaxLength*3/4):])
}

// markedWriter passes on what follows a marker.
type markedWriter struct {
	marker []byte
	w      io.Writer
	found  chan struct{} // closed at the marker
	before tail
	recent []byte // may hold the start of the marker
}

func (m *markedWriter) Write(p []byte) (int, error) {
	if isClosed(m.found) {
		return m.w.Write(p)
	}
	m.recent = append(m.recent, p...)
	_, rest, found := bytes.Cut(m.recent, m.marker)
	if !found {
		m.before.add(p)
		m.recent = m.recent[max(0, len(m.recent)-len(m.marker)):]
		return len(p), nil
	}
	close(m.found)
	if len(rest) == 0 {
		return len(p), nil
	}
	_, err := m.w.Write(rest)
	return len(p), err
}

// startTimeouts is how many times [Options.Timeout] a login may take to start its first command.
const startTimeouts = 6

// awaitStart reports whether the job's stdin may be sent. Until one command has started, it waits for that: a forced
// command, or another shell that a startup file runs, must not get the input.
func (s *SSH) awaitStart(j *job, login loginOutput) bool {
	if s.started.Load() {
		return true
	}
	select {
	case <-login.stdout.found:
		s.started.Store(true)
		return true
	case <-j.ctx.Done():
	case <-time.After(s.startTimeout):
		j.fail(&UnreachableError{Host: s.name, Phase: PhaseCommand, Err: fmt.Errorf(
			"the login of %s has not started it within %s (a startup file or a forced command may wait for input), "+
				"and has said: %s", s.user, s.startTimeout, cmp.Or(login.said(), "nothing"))})
	}
	return false
}

// sendPassword gives sudo its password, if it has one, and then the line with id. It waits for the root shell in
// between, because sudo-rs reads ahead and would swallow what follows. It reports whether the command can get input.
func (s *SSH) sendPassword(ctx context.Context, stdin io.Writer, login loginOutput, id string) bool {
	if s.sudo.password == nil {
		return true
	}
	if _, err := fmt.Fprintf(stdin, "%s\n", s.sudo.password); err != nil {
		return false // the command has ended, and its status tells why
	}
	select {
	case <-login.stdout.found:
		_, err := fmt.Fprintln(stdin, id)
		return err == nil
	case <-ctx.Done():
	case <-time.After(s.startTimeout): // the password has changed since it was verified
	}
	return false
}

// loginError returns the error about a session that has ended without starting its command.
func (s *SSH) loginError(said string) error {
	remedy := "name a user who may run commands in the ssh block. A forced command, a shell such as nologin, or a " +
		"startup file that exits prevents them"
	if strings.Contains(strings.ToLower(said), "password has expired") {
		remedy = "log in with ssh once, and change the password"
	}
	return exit.Errorf(exit.Machine, "%s: the login of %s runs no command. The machine said: %s", s, s.user,
		cmp.Or(said, "nothing")).WithRemedy(remedy)
}
