// Package askpass asks the operator for passphrases and passwords, as OpenSSH does: on the controlling terminal, or
// through the program in $SSH_ASKPASS.
package askpass

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync"

	"golang.org/x/term"

	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/base/sanitize"
)

// ErrUnavailable says that nobody can be asked.
var ErrUnavailable = errors.New("there is no terminal to ask on, and no SSH_ASKPASS")

// errRejected says that a secret is not asked for again, because its answers were wrong.
var errRejected = errors.New("the answer was wrong")

// maxAnswers is how often one secret is asked for.
const maxAnswers = 3

// Asker asks one question at a time, and remembers secrets until the process ends. It is safe for concurrent use. The
// methods of a nil Asker return [ErrUnavailable].
type Asker struct {
	pause func() (resume func())
	turn  chan struct{} // held during a question; guards previous

	previous string // the last password that was typed

	mu       sync.Mutex
	secrets  map[string]string   // by question
	rejected map[string][]string // by question
}

// New returns an Asker. It calls pause before it uses the terminal, so that a live display can stop drawing.
func New(pause func() (resume func())) *Asker {
	return &Asker{pause: pause, turn: make(chan struct{}, 1), secrets: map[string]string{}, rejected: map[string][]string{}}
}

// Ask asks a question whose answer is not remembered, such as a one-time code.
func (a *Asker) Ask(ctx context.Context, question string, echo bool) (string, error) {
	release, err := a.acquire(ctx)
	if err != nil {
		return "", err
	}
	defer release()
	return a.read(ctx, question, "", echo)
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

func (a *Asker) secret(ctx context.Context, question string, repeatable bool) (string, error) {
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
	if repeatable && len(rejected) == 0 {
		previous = a.previous
	}
	if answer, err = a.read(ctx, question, previous, false); err != nil {
		return "", err
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	if slices.Contains(rejected, answer) { // sending it again would only help to lock the account
		a.rejected[question] = slices.Repeat([]string{answer}, maxAnswers)
		return "", errRejected
	}
	if repeatable {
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

// read gets one answer. SSH_ASKPASS_REQUIRE has the values of ssh(1).
func (a *Asker) read(ctx context.Context, question, previous string, echo bool) (string, error) {
	question = sanitize.Line(question)
	program, require := os.Getenv("SSH_ASKPASS"), os.Getenv("SSH_ASKPASS_REQUIRE")
	if require != "force" && (require != "prefer" || program == "") {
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
	out, err := exec.CommandContext(ctx, program, question+": ").Output()
	if err != nil {
		return "", fmt.Errorf("SSH_ASKPASS %s: %w", program, err)
	}
	answer, _, _ := strings.Cut(string(out), "\n")
	return strings.TrimSuffix(answer, "\r"), nil
}

// readTerminal reads one line from tty. It restores the terminal's mode if ctx ends first.
func readTerminal(ctx context.Context, tty *os.File, prompt string, echo bool) (string, error) {
	fd := int(tty.Fd())
	mode, err := term.GetState(fd)
	if err != nil {
		return "", fmt.Errorf("read from the terminal: %w", err)
	}
	var line []byte
	done := make(chan error, 1)
	go func() {
		defer exit.OnPanic()
		var err error
		fmt.Fprint(tty, prompt)
		if echo {
			line, _, err = bufio.NewReader(tty).ReadLine()
		} else {
			line, err = term.ReadPassword(fd)
			fmt.Fprintln(tty)
		}
		done <- err
	}()
	select {
	case err := <-done:
		return string(line), err
	case <-ctx.Done():
		fmt.Fprintln(tty)
		if err := term.Restore(fd, mode); err != nil {
			return "", fmt.Errorf("restore the terminal: %w", err)
		}
		return "", context.Cause(ctx)
	}
}
