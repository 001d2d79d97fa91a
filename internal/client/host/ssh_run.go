package host

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"golang.org/x/crypto/ssh"

	"github.com/slipway/slipway/internal/base/exit"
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
		within, cancel := context.WithTimeout(ctx, timeout)
		defer cancel()
		err := s.runPlain(within, c)
		if err != nil && within.Err() != nil && ctx.Err() == nil {
			return &UnreachableError{Host: s.name, Phase: PhaseCommand, Err: fmt.Errorf("no progress for %s", timeout)}
		}
		return err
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
