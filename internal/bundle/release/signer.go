package release

import (
	"bytes"
	"encoding/base64"
	"errors"
	"fmt"
	"net"
	"os"

	"github.com/hiddeco/sshsig"
	"golang.org/x/crypto/ssh"
	"golang.org/x/crypto/ssh/agent"
)

// Signer signs release files with an SSH key.
type Signer struct {
	public ssh.PublicKey
	signer ssh.Signer // nil if it can only name its key
}

// ReadSigner returns a [Signer] for the OpenSSH key at path. A public key, or a private key with a passphrase, signs
// through the ssh-agent. If unsigned is set, the agent is not contacted, and such a signer can only identify its key.
func ReadSigner(path string, unsigned bool) (*Signer, error) {
	text, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	public, _, _, _, err := ssh.ParseAuthorizedKey(text)
	if err != nil {
		signer, err := ssh.ParsePrivateKey(text)
		if locked := new(ssh.PassphraseMissingError); errors.As(err, &locked) && locked.PublicKey != nil {
			public = locked.PublicKey
		} else if err != nil {
			return nil, fmt.Errorf("key %s: expected an OpenSSH key, such as ssh-keygen -t ed25519 makes: %w", path, err)
		} else {
			return &Signer{signer.PublicKey(), signer}, nil
		}
	}
	if unsigned {
		return &Signer{public: public}, nil
	}
	signer, err := fromAgent(public)
	if err != nil {
		return nil, fmt.Errorf("key %s: %w: add it with ssh-add, or name a private key without a passphrase", path, err)
	}
	return &Signer{public, signer}, nil
}

func fromAgent(public ssh.PublicKey) (ssh.Signer, error) {
	conn, err := net.Dial("unix", os.Getenv("SSH_AUTH_SOCK"))
	if err != nil {
		return nil, fmt.Errorf("ask the ssh-agent: %w", err)
	}
	signers, err := agent.NewClient(conn).Signers()
	if err != nil {
		return nil, fmt.Errorf("ask the ssh-agent: %w", err)
	}
	for _, s := range signers {
		if bytes.Equal(s.PublicKey().Marshal(), public.Marshal()) {
			return s, nil
		}
	}
	return nil, errors.New("the ssh-agent does not have it")
}

// EncodedPublicKey returns the public key in base64, as the linker embeds it in slipway.
func (s *Signer) EncodedPublicKey() string {
	return base64.StdEncoding.EncodeToString(s.public.Marshal())
}

// Fingerprint returns the key's fingerprint, as ssh-keygen -l prints it: "SHA256:…".
func (s *Signer) Fingerprint() string { return ssh.FingerprintSHA256(s.public) }

// Sign returns an armored signature of message, as "ssh-keygen -Y sign" does. The signature is valid only in the given
// namespace.
func (s *Signer) Sign(namespace string, message []byte) ([]byte, error) {
	signature, err := sshsig.Sign(bytes.NewReader(message), s.signer, sshsig.HashSHA512, namespace)
	if err != nil {
		return nil, err
	}
	return sshsig.Armor(signature), nil
}
