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
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/crypto/ssh"
	"golang.org/x/crypto/ssh/agent"

	"github.com/slipway/slipway/internal/base/askpass"
)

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
	if k.pem, err = os.ReadFile(path); err != nil {
		k.err = fmt.Errorf("read private key: %w", err)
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
			path, quote(path))
	}
	return k
}

// readPublicKey returns the public key or certificate in the file at path, or nil if there is none.
func readPublicKey(path string) ssh.PublicKey {
	text, err := os.ReadFile(path)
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
	question := "Enter passphrase for key " + quote(k.path)
	for k.signer == nil {
		passphrase, err := asker.Passphrase(ctx, question)
		if err != nil {
			return nil, fmt.Errorf("private key %s is protected by a passphrase, and ssh-agent does not hold it (%w): "+
				"run `ssh-add %s` first", k.path, err, quote(k.path))
		}
		k.signer, err = ssh.ParsePrivateKeyWithPassphrase(k.pem, []byte(passphrase))
		if passphrase == "" || errors.Is(err, x509.IncorrectPasswordError) {
			asker.Reject(question)
		} else if err != nil {
			return nil, fmt.Errorf("private key %s: %w: run `ssh-add %s` first", k.path, err, quote(k.path))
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
