// Package askpass asks the operator for passphrases and passwords, as OpenSSH does: on the controlling terminal, or
// through the program in $SSH_ASKPASS.
package askpass

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"github.com/slipway/slipway/internal/base/sanitize"
)

// ErrUnavailable says that nobody can be asked.
var ErrUnavailable = errors.New("there is no terminal to ask on, and no SSH_ASKPASS")

// errRejected says that a secret is not asked for again, because its answers were wrong.
var errRejected = errors.New("the answer was wrong")

// errNotForMachines says that the program in $SSH_ASKPASS was not run, because it may print a key's passphrase whatever
// the question is.
var errNotForMachines = errors.New(
	"there is no terminal to ask on, and SSH_ASKPASS answers a machine only if SSH_ASKPASS_REQUIRE is prefer or force")

// answerTimeout limits one question. After that, no further question is asked.
const answerTimeout = 2 * time.Minute

var errNoAnswer = fmt.Errorf("a question got no answer within %s", answerTimeout)

// maxAnswers is how often one secret is asked for.
const maxAnswers = 3

// Asker asks one question at a time, and remembers secrets until the process ends. It is safe for concurrent use. The
// methods of a nil Asker return [ErrUnavailable].
type Asker struct {
	pause func() (resume func())
	turn  chan struct{} // held during a question; guards previous and absent

	previous string // the last password that was typed
	absent   bool   // a question has timed out

	mu       sync.Mutex
	secrets  map[string]string   // by question
	rejected map[string][]string // by question
}

// New returns an Asker. It calls pause before it uses the terminal, so that a live display can stop drawing.
func New(pause func() (resume func())) *Asker {
	return &Asker{pause: pause, turn: make(chan struct{}, 1), secrets: map[string]string{}, rejected: map[string][]string{}}
}

// Ask asks a machine's question whose answer is not remembered, such as a one-time code.
func (a *Asker) Ask(ctx context.Context, question string, echo bool) (string, error) {
	release, err := a.acquire(ctx)
	if err != nil {
		return "", err
	}
	defer release()
	return a.read(ctx, question, "", echo, true)
}

// Passphrase returns the answer to question, and asks only if it has none. Call [Asker.Reject] if the answer is wrong.
func (a *Asker) Passphrase(ctx context.Context, question string) (string, error) {
	return a.secret(ctx, question, false)
}

// Password is like [Asker.Passphrase] for a secret that is sent to a machine. On a terminal, an empty answer repeats
// the previous password. That never happens unasked, because one machine must not learn the password of another.
func (a *Asker) Password(ctx context.Context, question string) (string, error) {
	return a.secret(ctx, question, true)
}

// Reject forgets the answer to question.
func (a *Asker) Reject(question string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if wrong, ok := a.secrets[question]; ok {
		a.rejected[question] = append(a.rejected[question], wrong)
		delete(a.secrets, question)
	}
}

func (a *Asker) secret(ctx context.Context, question string, forMachine bool) (string, error) {
	release, err := a.acquire(ctx)
	if err != nil {
		return "", err
	}
	defer release()
	a.mu.Lock()
	answer, known := a.secrets[question]
	rejected := a.rejected[question]
	a.mu.Unlock()
	if known {
		return answer, nil
	}
	if len(rejected) >= maxAnswers {
		return "", errRejected
	}
	previous := ""
	if forMachine && len(rejected) == 0 {
		previous = a.previous
	}
	if answer, err = a.read(ctx, question, previous, false, forMachine); err != nil {
		return "", err
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	if slices.Contains(rejected, answer) { // sending it again would only help to lock the account
		a.rejected[question] = slices.Repeat([]string{answer}, maxAnswers)
		return "", errRejected
	}
	if forMachine {
		a.previous = answer
	}
	a.secrets[question] = answer
	return answer, nil
}

func (a *Asker) acquire(ctx context.Context) (release func(), _ error) {
	if a == nil {
		return nil, ErrUnavailable
	}
	select {
	case a.turn <- struct{}{}:
		return func() { <-a.turn }, nil
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
}

// read gets one answer. SSH_ASKPASS_REQUIRE has the values of ssh(1). If $CI is set, nobody is at the terminal.
func (a *Asker) read(ctx context.Context, question, previous string, echo, forMachine bool) (string, error) {
	if a.absent {
		return "", errNoAnswer
	}
	ctx, cancel := context.WithTimeoutCause(ctx, answerTimeout, errNoAnswer)
	defer cancel()
	defer func() { a.absent = errors.Is(context.Cause(ctx), errNoAnswer) }()
	question = sanitize.Line(question)
	program, require := os.Getenv("SSH_ASKPASS"), os.Getenv("SSH_ASKPASS_REQUIRE")
	chosen := require == "force" || require == "prefer" && program != ""
	if !chosen && os.Getenv("CI") == "" {
		if tty, err := os.OpenFile("/dev/tty", os.O_RDWR, 0); err == nil {
			defer tty.Close()
			defer a.pause()()
			if previous != "" {
				question += " (Enter for the previous one)"
			}
			answer, err := readTerminal(ctx, tty, question+": ", echo)
			if answer == "" && err == nil {
				answer = previous
			}
			return answer, err
		}
	}
	if program == "" || require == "never" {
		return "", ErrUnavailable
	}
	if forMachine && !chosen {
		return "", errNotForMachines
	}
	cmd := exec.CommandContext(ctx, program, question+": ")
	cmd.WaitDelay = time.Second // its children may keep the output open
	out, err := cmd.Output()
	if err != nil && !errors.Is(err, exec.ErrWaitDelay) {
		return "", fmt.Errorf("SSH_ASKPASS %s: %w", program, cmp.Or(context.Cause(ctx), err))
	}
	answer, _, _ := strings.Cut(string(out), "\n")
	return strings.TrimSuffix(answer, "\r"), nil
}

// pollInterval is how often the terminal is checked for a line. On macOS, poll(2) does not work for /dev/tty.
const pollInterval = 20 * time.Millisecond

// readTerminal reads one line from tty, or gives up when ctx ends. It then restores the terminal's mode and drops unread
// input, so that half a password does not reach the shell. It leaves tty in non-blocking mode.
func readTerminal(ctx context.Context, tty *os.File, prompt string, echo bool) (_ string, err error) {
	fd := int(tty.Fd())
	old, err := unix.IoctlGetTermios(fd, getTermios)
	if err != nil {
		return "", fmt.Errorf("read from the terminal: %w", err)
	}
	mode := *old
	mode.Lflag |= unix.ICANON | unix.ISIG
	mode.Iflag |= unix.ICRNL
	if !echo {
		mode.Lflag &^= unix.ECHO
	}
	defer func() {
		if !echo || err != nil {
			fmt.Fprintln(tty)
		}
		if failed := unix.IoctlSetTermios(fd, flushAndSetTermios, old); failed != nil {
			err = errors.Join(err, fmt.Errorf("restore the terminal: %w", failed))
		}
	}()
	if err := unix.IoctlSetTermios(fd, flushAndSetTermios, &mode); err != nil {
		return "", fmt.Errorf("set the terminal's mode: %w", err)
	}
	if err := unix.SetNonblock(fd, true); err != nil {
		return "", fmt.Errorf("read from the terminal: %w", err)
	}
	fmt.Fprint(tty, prompt)
	var typed []byte
	buf := make([]byte, 1024)
	for {
		switch n, err := unix.Read(fd, buf); {
		case errors.Is(err, unix.EAGAIN), errors.Is(err, unix.EINTR):
		case err != nil:
			return "", fmt.Errorf("read from the terminal: %w", err)
		case n == 0:
			return "", io.EOF
		default:
			typed = append(typed, buf[:n]...)
		}
		if line, _, complete := bytes.Cut(typed, []byte("\n")); complete {
			return string(line), nil
		}
		select {
		case <-ctx.Done():
			return "", context.Cause(ctx)
		case <-time.After(pollInterval):
		}
	}
}
