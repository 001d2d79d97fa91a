package host

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"golang.org/x/crypto/ssh"

	"github.com/slipway/slipway/internal/base/askpass"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/base/sanitize"
)

// authenticator chooses the attempts to log in to one server. It keeps its place when the server hangs up, so that the
// next connection goes on with the remaining keys.
type authenticator struct {
	target target
	who    string // "admin on cp-1 (10.0.0.11:22)"
	asker  *askpass.Asker
	keys   []identity // not offered yet
	tried  []string   // for the error
	notes  []string   // why keys or methods were not available

	clock    *loginClock
	conn     *activityConn
	allowed  []string  // methods that the server has named last
	accepted int       // methods that have succeeded in part
	last     *identity // the key of the attempt in progress, or nil
	password bool      // the attempt in progress has sent the remembered password
	asked    int       // questions, on all connections
	rounds   int       // of keyboard-interactive authentication
	cannot   bool      // asking has failed
	repeated bool      // the login has begun again, because the operator took long
}

const (
	// maxInteractiveRounds is how often keyboard-interactive authentication may fail.
	maxInteractiveRounds = 3
	// maxQuestions limits what one server may ask the operator.
	maxQuestions = 12
)

// begin prepares for a new connection.
func (a *authenticator) begin(clock *loginClock, conn *activityConn) {
	a.clock, a.conn, a.accepted, a.last, a.password = clock, conn, 0, nil, false
}

var errNoMethod = errors.New("permission denied")

// next returns the next attempt. The SSH library calls it after each one that has not completed the login.
func (a *authenticator) next(ctx context.Context, state *ssh.ClientAuthContext) (ssh.AuthMethod, error) {
	if err := a.conn.readError(); err != nil {
		return nil, err
	}
	if a.password && len(state.PartialSuccessMethods) == a.accepted {
		a.asker.Reject(a.passwordQuestion())
	}
	a.allowed, a.accepted, a.last, a.password = state.AllowedMethods, len(state.PartialSuccessMethods), nil, false
	for _, method := range a.target.Methods {
		switch {
		case !slices.Contains(a.allowed, method):
		case method == "publickey":
			if signer := a.nextKey(ctx); signer != nil {
				return ssh.PublicKeys(signer), nil
			}
		case a.cannot:
		case method == "password":
			if password, err := a.askPassword(ctx); err == nil {
				return ssh.Password(password), nil
			}
		case a.rounds < maxInteractiveRounds:
			a.rounds++
			return ssh.KeyboardInteractive(func(_, text string, questions []string, echo []bool) ([]string, error) {
				return a.answer(ctx, text, questions, echo)
			}), nil
		}
	}
	return nil, errNoMethod
}

// nextKey returns the next key that can be offered, or nil.
func (a *authenticator) nextKey(ctx context.Context) ssh.Signer {
	for len(a.keys) > 0 {
		id := a.keys[0]
		a.keys = a.keys[1:]
		load := func() (ssh.Signer, error) {
			defer a.clock.suspend()()
			signer, err := id.load(ctx)
			if err != nil {
				a.notes = append(a.notes, err.Error())
			}
			return signer, err
		}
		if id.public == nil { // an old format encrypts the public key, too
			signer, err := load()
			if err != nil {
				continue
			}
			id.public = signer.PublicKey()
		}
		a.tried, a.last = append(a.tried, id.String()), &id
		return lazySigner{id.public, func(sign func(ssh.Signer) error) error {
			signer, err := load()
			if err != nil {
				return err
			}
			a.clock.allow(confirmTimeout)
			defer a.clock.restart()
			if err = sign(signer); err != nil {
				a.notes = append(a.notes, fmt.Sprintf("%s could not sign: %v", id.name, err))
			}
			return err
		}}
	}
	return nil
}

func (a *authenticator) passwordQuestion() string { return "SSH password of " + a.who }

func (a *authenticator) askPassword(ctx context.Context) (string, error) {
	password, err := a.ask(func() (string, error) { return a.asker.Password(ctx, a.passwordQuestion()) })
	if a.password = err == nil; a.password && !slices.Contains(a.tried, "a password") {
		a.tried = append(a.tried, "a password")
	}
	return password, err
}

// ask stops the clock while the operator answers.
func (a *authenticator) ask(read func() (string, error)) (answer string, err error) {
	defer a.clock.suspend()()
	if a.asked++; a.asked > maxQuestions {
		err = errors.New("it asks too many questions")
	} else {
		answer, err = read()
	}
	if a.cannot = err != nil; a.cannot {
		a.notes = append(a.notes, "no password or code for the machine: "+err.Error())
	}
	return answer, err
}

// passwordPrompt matches PAM's question for the present password, and not that for a new one or for a code.
var passwordPrompt = regexp.MustCompile(`(?i)^password( for \S+)?$`)

// answer answers one round of keyboard-interactive authentication. Each question is shown as the machine's, so that it
// cannot pass for a question about a key's passphrase.
func (a *authenticator) answer(ctx context.Context, text string, questions []string, echo []bool) ([]string, error) {
	answers := make([]string, len(questions))
	if text = sanitize.Line(text); text != "" && len(questions) == 0 && len(a.notes) < maxQuestions {
		a.notes = append(a.notes, "the machine said: "+text)
	}
	for i, q := range questions {
		var err error
		if q = strings.TrimSuffix(sanitize.Line(q), ":"); passwordPrompt.MatchString(q) && !echo[i] {
			answers[i], err = a.askPassword(ctx)
		} else {
			q = strings.TrimSpace(text + " " + q)
			answers[i], err = a.ask(func() (string, error) {
				return a.asker.Ask(ctx, fmt.Sprintf("The login of %s asks %q", a.who, q), echo[i])
			})
			if err != nil {
				a.notes = append(a.notes, fmt.Sprintf("it asked %q", q))
			}
		}
		if err != nil {
			return nil, err
		}
	}
	return answers, nil
}

// canContinue reports whether err is sshd's MaxAuthTries, and another connection has something left to try.
func (a *authenticator) canContinue(err error) bool {
	return strings.Contains(strings.ToLower(err.Error()), "too many authentication") && a.last != nil &&
		a.accepted == 0 && (len(a.keys) > 0 || len(a.allowed) > 1 && !a.cannot)
}

// failure returns the error about a server that has refused the login. banner is what it has shown before.
func (a *authenticator) failure(name, banner string, err error) error {
	var parts []string
	if errors.Is(err, errNoMethod) {
		err = fmt.Errorf("%w (the machine accepts: %s)", errNoMethod, sanitize.Line(strings.Join(a.allowed, ", ")))
	}
	if a.accepted > 0 {
		parts = append(parts, "one credential was accepted, but the machine demands another")
	}
	if len(a.tried) > 0 {
		parts = append(parts, "tried "+strings.Join(a.tried, ", "))
	} else if slices.Contains(a.allowed, "publickey") {
		parts = append(parts, "no key to log in with: no private key named, or none that can be used")
	}
	parts = append(parts, slices.Compact(a.notes)...)
	if banner = sanitize.Line(banner); banner != "" {
		parts = append(parts, "the machine said: "+banner)
	}
	advice := "name another user or private key"
	if len(a.tried) > 0 && a.tried[0] != "a password" {
		advice = "add one of these keys to that user's authorized_keys, or " + advice
	}
	parts = append(parts, advice)
	return exit.Errorf(exit.Machine, "%s: log in as %s: %s: %s", name, a.target.User, sanitize.Line(err.Error()),
		strings.Join(parts, "; "))
}
