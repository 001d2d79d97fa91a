package host

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/slipway/slipway/internal/base/askpass"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/base/sanitize"
)

// runVariable is the environment variable that identifies a command and its children, so that they can be found and
// killed. sudo may move them out of the process group, and sshd forwards no signals for root.
const runVariable = "SLIPWAY_RUN"

// newRunID returns a random value for [runVariable].
func newRunID() string { return rand.Text() }

// killCommand returns the command that sends signal to every process whose [runVariable] has the value token.
func killCommand(signal, token string) []string {
	const script = `for f in $(grep -lsF "$2=$3" /proc/[0-9]*/environ); do
	p=${f#/proc/}; kill -s "$1" "${p%/environ}" 2>/dev/null
done; exit 0`
	return []string{"/bin/sh", "-c", script, "sh", signal, runVariable, token}
}

// prelude returns shell commands that mark a command with id, and give it the same environment whatever the login and
// sudo have set.
func prelude(id string) string {
	return "umask 022; export " + runVariable + "=" + id +
		` LC_ALL=C PATH="${PATH:+$PATH:}/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"; `
}

// sudo is how one host's user becomes root. Safe for concurrent use.
type sudo struct {
	host, user string
	asker      *askpass.Asker

	mu       sync.Mutex
	program  string // "sudo", "sudo-rs" or "doas"; "" for a user with the ID 0
	password []byte // nil: none is sent
	verified bool
	refused  error // not tried again: wrong passwords lock accounts
}

// newSudo returns a sudo that sends the first line of password, or asks for one if that is empty and one is needed.
func newSudo(host, user string, password []byte, asker *askpass.Asker) *sudo {
	s := &sudo{host: host, user: user, asker: asker}
	if line, _, _ := bytes.Cut(password, []byte("\n")); len(bytes.TrimRight(line, "\r")) > 0 {
		s.password = bytes.Clone(bytes.TrimRight(line, "\r"))
	}
	return s
}

// rootShell returns the arguments that run a shell script as root. -k keeps a cached login from making one run differ
// from the next.
func rootShell(program string, password bool, script string) []string {
	shell := []string{"/bin/sh", "-c", script, "sh"}
	switch {
	case program == "":
		return shell
	case password:
		return append([]string{program, "-k", "-S", "-u", "root", "--"}, shell...)
	}
	return append([]string{program, "-n", "-u", "root", "--"}, shell...)
}

// wrap returns the arguments that run the shell commands setup and then args as root. Call it after [sudo.verify] has
// succeeded. If s has a password, stdin must have that, then a line with the token, and then the command's input.
//
// sudo reads a password only if its rules ask for one. So that it is never left for the command to read, whatever
// precedes the token is dropped.
func (s *sudo) wrap(setup string, args []string, token string) []string {
	run := `exec "$@"`
	if s.password != nil {
		run = `while IFS= read -r line; do [ "$line" = ` + token + ` ] && exec "$@"; done; exit 1`
	}
	return append(rootShell(s.program, s.password != nil, setup+run), args...)
}

// verify finds the program that makes the user root, once per host, so that its failures are not mistaken for a
// command's. run runs a command as the user.
func (s *sudo) verify(ctx context.Context, run func(context.Context, Command) error) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.verified || s.refused != nil {
		return s.refused
	}
	var first *refusal
	for _, program := range []string{"sudo", "sudo-rs", "doas", ""} {
		if program == "sudo-rs" && first != nil { // it has sudo's rules, and each refusal helps to lock the account
			continue
		}
		var password []byte
		if strings.HasPrefix(program, "sudo") { // doas reads one only from a terminal
			password = s.password
		}
		r, err := probeRoot(ctx, run, program, password)
		if err == nil && r == nil {
			s.program, s.password, s.verified = program, password, true
		}
		if err != nil || r == nil {
			return err
		}
		if first == nil && program != "" && !r.missing() {
			first = r
		}
	}
	question := "sudo password of " + s.user + " on " + s.host
	for first != nil && s.password == nil && first.program != "doas" && (first.wantsPassword() || first.wrongPassword()) {
		answer, err := s.asker.Password(ctx, question)
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		if err != nil {
			first.askErr = err
			break
		}
		program := first.program
		if first, err = probeRoot(ctx, run, program, []byte(answer)); err != nil {
			return err
		}
		if first == nil {
			s.program, s.password, s.verified = program, []byte(answer), true
			return nil
		}
		s.asker.Reject(question)
	}
	s.refused = s.refusalError(first)
	return s.refused
}

// probeRoot runs a shell as root through program. It returns a refusal if that fails, and an error if it could not try.
// The shell starts a program, which sudo's noexec would forbid. LC_ALL keeps the messages in English.
func probeRoot(
	ctx context.Context, run func(context.Context, Command) error, program string, password []byte,
) (*refusal, error) {
	var out, said tail
	script := `echo slipway-shell; PATH=$PATH:/usr/bin:/bin; echo "slipway-uid=$(id -u)."`
	probe := Command{
		Args:   append([]string{"env", "LC_ALL=C"}, rootShell(program, password != nil, script)...),
		Stdout: &outputWriter{keep: &out}, Stderr: &outputWriter{keep: &said},
	}
	if password != nil {
		// At the end of its input, sudo-rs tries empty passwords, and those lock accounts. So the input stays open, and
		// a second question ends the probe.
		open, end := io.Pipe()
		defer end.Close()
		defer time.AfterFunc(passwordTimeout, func() { _ = end.Close() }).Stop()
		probe.Stdin = io.MultiReader(bytes.NewReader(append(bytes.Clone(password), '\n')), open)
		probe.Stderr = retryDetector{&said}
	}
	r := &refusal{program: program, sentPassword: password != nil}
	err := run(ctx, probe)
	if failed, ok := errors.AsType[*RunError](err); ok {
		r.status = failed.Status
	} else if errors.Is(err, errAskedAgain) {
		r.status = 1
	} else if err != nil || strings.Contains(out.String(), "slipway-uid=0.") {
		return nil, err
	}
	r.noExec = strings.Contains(out.String(), "slipway-uid=.")
	r.said = said.String()
	if !strings.Contains(out.String(), "slipway-shell") {
		r.said += out.String()
	}
	return r, nil
}

// passwordTimeout is how long the input of sudo stays open after the password. It may be waiting for a second factor.
const passwordTimeout = 10 * time.Second

var errAskedAgain = errors.New("sudo asks for the password again")

// retryDetector keeps what sudo says, and fails when sudo has refused the password.
type retryDetector struct{ said *tail }

func (d retryDetector) Write(p []byte) (int, error) {
	if d.said.add(p); strings.Contains(d.said.String(), "try again") {
		return len(p), errAskedAgain
	}
	return len(p), nil
}

// refusal is a failed attempt to become root.
type refusal struct {
	program      string
	status       int
	said         string
	sentPassword bool
	noExec       bool  // the shell ran, and could not start a program
	askErr       error // why the operator has given no password
}

// says reports whether the program has said one of phrases. They are those of sudo, sudo-rs and OpenDoas, in lower case.
func (r *refusal) says(phrases ...string) bool {
	said := strings.ToLower(r.said)
	return slices.ContainsFunc(phrases, func(p string) bool { return strings.Contains(said, p) })
}

func (r *refusal) missing() bool { return r.status == 127 }

func (r *refusal) wantsPassword() bool {
	return !r.sentPassword && r.says("password is required", "authentication is required", "authentication required",
		"authorization required")
}

func (r *refusal) wrongPassword() bool {
	return r.sentPassword && r.says("incorrect password", "try again", "authentication failed", "incorrect authentication")
}

// refusalError returns the error about a user who cannot become root. It names a cause only if the program has. r is nil
// if no program is installed.
func (s *sudo) refusalError(r *refusal) error {
	if r == nil {
		return exit.Errorf(exit.Machine, "%s: become root as %s: neither sudo nor doas is installed", s.host, s.user).
			WithRemedy("install sudo on the machine, or log in as root")
	}
	addRule := func(rule string) string { // the last matching rule counts, and files are read in order
		return "as root on the machine, run: echo " + sanitize.ShellWord(rule) + " >> /etc/sudoers.d/zz-slipway"
	}
	permit := addRule(s.user + " ALL=(root) NOPASSWD: ALL")
	if r.program == "doas" {
		permit = "as root on the machine, run: echo " + sanitize.ShellWord("permit nopass "+s.user+" as root") + " >> /etc/doas.conf"
	}
	cause, remedy := "it failed", "make this work on the machine: "+r.program+" -n /bin/sh -c id"
	switch {
	case r.noExec:
		tags := map[bool]string{true: "EXEC:", false: "NOPASSWD:EXEC:"}[r.sentPassword]
		cause, remedy = "its commands may not start programs (noexec)", addRule(s.user+" ALL=(root) "+tags+" ALL")
	case r.says("must have a tty"):
		cause, remedy = "sudoers has requiretty, and Slipway uses no terminal", addRule("Defaults:"+s.user+" !requiretty")
	case r.says("expired"):
		cause, remedy = "the account or its password has expired", "log in with ssh and change the password"
	case r.says("not in the sudoers", "not allowed", "may not run", "can't do that", "doas: operation not permitted"):
		cause, remedy = "this user may not run a shell as root", permit
	case r.wrongPassword():
		cause, remedy = r.program+" refuses the password", "give the right one; if sudo_password_file names a file, correct it"
	case r.wantsPassword() && r.program == "doas":
		cause, remedy = "doas wants a password, which it reads only from a terminal", permit
	case r.wantsPassword():
		cause, remedy = r.program+" wants a password", "name a password file in the ssh block (sudo_password_file), or "+permit
		if !errors.Is(r.askErr, askpass.ErrUnavailable) {
			cause += fmt.Sprintf(" (%v)", r.askErr)
		}
	}
	said := cmp.Or(sanitize.Line(r.said), fmt.Sprint("nothing; exit status ", r.status))
	return exit.Errorf(exit.Machine, "%s: become root by %s as %s: %s. The machine said: %s", s.host, r.program, s.user,
		cause, said).WithRemedy(remedy)
}
