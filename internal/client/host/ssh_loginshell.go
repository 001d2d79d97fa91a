package host

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/base/sanitize"
)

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
	line := `sh -c 'eval "$(printf %b "$1")"' sh '` + escapeOctal(script+"exec "+quoteAll(args...)) + "'"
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
