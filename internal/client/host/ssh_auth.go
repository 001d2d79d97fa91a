package host

import (
	"bytes"
	"cmp"
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/crypto/ssh"
	"golang.org/x/crypto/ssh/agent"

	"github.com/slipway/slipway/internal/base/askpass"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/base/sanitize"
	"github.com/slipway/slipway/internal/base/secret"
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
	a.password = err == nil
	if a.password && !slices.Contains(a.tried, "a password") {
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

// identity is a key or a certificate that can be offered to a server.
type identity struct {
	name   string        // "key /home/me/.ssh/id_ed25519"
	public ssh.PublicKey // nil if only load can tell
	load   func(context.Context) (ssh.Signer, error)
}

func (id identity) String() string {
	text := id.public.Type() + " " + ssh.FingerprintSHA256(plain(id.public))
	if c, ok := id.public.(*ssh.Certificate); ok && c.ValidBefore < uint64(time.Now().Unix()) {
		text += ", expired " + time.Unix(int64(c.ValidBefore), 0).UTC().Format(time.RFC3339)
	}
	return fmt.Sprintf("%s (%s)", id.name, text)
}

// lazySigner needs its private key only after the server has said that it would accept the public one.
type lazySigner struct {
	public ssh.PublicKey
	with   func(sign func(ssh.Signer) error) error
}

func (s lazySigner) PublicKey() ssh.PublicKey { return s.public }

func (s lazySigner) Sign(rand io.Reader, data []byte) (*ssh.Signature, error) {
	return s.SignWithAlgorithm(rand, data, "")
}

func (s lazySigner) SignWithAlgorithm(rand io.Reader, data []byte, algorithm string) (sig *ssh.Signature, err error) {
	err = s.with(func(signer ssh.Signer) error {
		if choosing, ok := signer.(ssh.AlgorithmSigner); ok {
			sig, err = choosing.SignWithAlgorithm(rand, data, algorithm)
		} else {
			sig, err = signer.Sign(rand, data)
		}
		return err
	})
	return sig, err
}

// agentKeys connects to the SSH agent at socket and lists its keys. They can sign until ctx ends.
func agentKeys(ctx context.Context, socket string, timeout time.Duration) (ids []identity, _ error) {
	if socket == "" {
		return nil, errors.New("no ssh-agent (SSH_AUTH_SOCK is not set)")
	}
	conn, err := net.Dial("unix", socket)
	if err != nil {
		return nil, fmt.Errorf("ssh-agent: %w", err)
	}
	hangUp := func() { _ = conn.Close() } // nothing is written that a failing close could lose
	context.AfterFunc(ctx, hangUp)
	defer time.AfterFunc(timeout, hangUp).Stop()
	held, err := agent.NewClient(conn).Signers()
	if err != nil {
		return nil, fmt.Errorf("ssh-agent %s: %w", socket, err)
	}
	for _, s := range held {
		if public, err := ssh.ParsePublicKey(s.PublicKey().Marshal()); err == nil { // else it is of an unknown type
			ids = append(ids, identity{"ssh-agent's key", public, func(context.Context) (ssh.Signer, error) { return s, nil }})
		}
	}
	if len(ids) == 0 {
		return nil, fmt.Errorf("ssh-agent %s holds no keys", socket)
	}
	return ids, nil
}

// keyFile is a file that IdentityFile or private_key names. It is safe for concurrent use.
type keyFile struct {
	path   string
	pem    []byte
	public ssh.PublicKey // nil if it is unknown
	locked bool          // it has a passphrase
	err    error         // why it cannot sign

	mu     sync.Mutex
	signer ssh.Signer
}

// readKeyFile reads a private key. The file may also be a public key, or the handle of a security key. It then selects
// a key of the SSH agent.
func readKeyFile(path string) *keyFile {
	k := &keyFile{path: path}
	var err error
	if k.pem, err = secret.ReadAnyMode(path); err != nil {
		k.err = fmt.Errorf("read private key: %s: %w", path, err)
	} else if k.signer, err = ssh.ParsePrivateKey(k.pem); err == nil {
		k.public = k.signer.PublicKey()
	} else if locked, ok := errors.AsType[*ssh.PassphraseMissingError](err); ok {
		k.locked, k.public = true, locked.PublicKey
	} else {
		k.err = fmt.Errorf("private key %s: %w; expected a key as ssh-keygen writes it", path, err)
	}
	if k.public == nil {
		k.public = cmp.Or(readPublicKey(path), readPublicKey(path+".pub"))
	}
	if k.public != nil && strings.HasPrefix(k.public.Type(), "sk-") {
		k.err = fmt.Errorf("%s is a security key, which Slipway can use only through ssh-agent: run `ssh-add %s`",
			path, sanitize.ShellWord(path))
	}
	return k
}

// readPublicKey returns the public key or certificate in the file at path, or nil if there is none.
func readPublicKey(path string) ssh.PublicKey {
	text, err := secret.ReadAnyMode(path)
	if err != nil {
		return nil
	}
	key, _, _, _, err := ssh.ParseAuthorizedKey(text)
	if err != nil {
		return nil
	}
	return key
}

// unlock returns the private key. It asks for the passphrase if there is one.
func (k *keyFile) unlock(ctx context.Context, asker *askpass.Asker) (ssh.Signer, error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	question := "Enter passphrase for key " + sanitize.ShellWord(k.path)
	for k.signer == nil {
		passphrase, err := asker.Passphrase(ctx, question)
		if err != nil {
			return nil, fmt.Errorf("private key %s is protected by a passphrase, and ssh-agent does not hold it (%w): "+
				"run `ssh-add %s` first", k.path, err, sanitize.ShellWord(k.path))
		}
		k.signer, err = ssh.ParsePrivateKeyWithPassphrase(k.pem, []byte(passphrase))
		if passphrase == "" || errors.Is(err, x509.IncorrectPasswordError) {
			asker.Reject(question)
		} else if err != nil {
			return nil, fmt.Errorf("private key %s: %w: run `ssh-add %s` first", k.path, err, sanitize.ShellWord(k.path))
		}
	}
	return k.signer, nil
}

// identities returns what to offer to t, and notes on what cannot be used. Servers count wrong keys, so the configured
// ones come first, and then the agent's. A key whose passphrase must be asked for comes last, unless Options names it.
func (d *dialer) identities(ctx context.Context, t target, asker *askpass.Asker) (ids []identity, notes []string) {
	var held, last []identity
	if t.IdentityAgent != "none" {
		var err error
		socket := cmp.Or(d.agentSocket, t.IdentityAgent, os.Getenv("SSH_AUTH_SOCK"))
		if held, err = agentKeys(ctx, socket, d.timeout); err != nil {
			notes = append(notes, err.Error())
		}
	}
	certificates := slices.Clone(t.CertificateFiles)
	for _, path := range t.IdentityFiles {
		certificates = append(certificates, strings.TrimSuffix(path, ".pub")+"-cert.pub")
		k := d.shared.keyFile(path)
		inAgent := slices.DeleteFunc(slices.Clone(held), func(id identity) bool {
			return k.public == nil || !sameKey(plain(id.public), plain(k.public))
		})
		id := identity{"key " + path, k.public, func(ctx context.Context) (ssh.Signer, error) { return k.unlock(ctx, asker) }}
		switch {
		case k.err == nil && !k.locked:
			ids = append(ids, id)
		case len(inAgent) > 0:
			id.load = inAgent[0].load
			ids = append(ids, id)
		case k.err == nil && t.privateKey != "":
			ids = append(ids, id)
		case k.err == nil:
			last = append(last, id)
		case t.privateKey != "" || !errors.Is(k.err, fs.ErrNotExist):
			notes = append(notes, k.err.Error())
		}
		ids = append(ids, inAgent...) // with the agent's certificates of this key
	}
	if !t.IdentitiesOnly {
		ids = append(ids, held...)
	}
	return withCertificates(append(ids, last...), held, certificates), notes
}

// withCertificates puts the certificates in the files at paths before their keys, and drops duplicates. A certificate
// whose key is only among held comes first.
func withCertificates(ids, held []identity, paths []string) (out []identity) {
	for _, path := range paths {
		cert, ok := readPublicKey(path).(*ssh.Certificate)
		if !ok {
			continue
		}
		certified := func(id identity) bool { return id.public != nil && sameKey(plain(id.public), cert.Key) }
		if i := slices.IndexFunc(ids, certified); i >= 0 {
			ids = slices.Insert(ids, i, identity{"certificate " + path, cert, ids[i].load})
		} else if i := slices.IndexFunc(held, certified); i >= 0 {
			ids = slices.Insert(ids, 0, identity{"certificate " + path, cert, held[i].load})
		}
	}
	for _, id := range ids {
		if id.public == nil || !slices.ContainsFunc(out, id.equal) {
			out = append(out, id)
		}
	}
	return out
}

func (id identity) equal(other identity) bool {
	return id.public != nil && other.public != nil && sameKey(id.public, other.public)
}

func sameKey(a, b ssh.PublicKey) bool { return bytes.Equal(a.Marshal(), b.Marshal()) }
