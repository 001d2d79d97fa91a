package archive

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"strings"

	"filippo.io/age"
	"filippo.io/age/agessh"
	"golang.org/x/crypto/ssh"
)

// Recipient is an age or SSH public key for which the cluster's keys in an archive are encrypted.
type Recipient struct {
	name string
	key  age.Recipient
}

// String returns the recipient as the manifest lists it: the whole age key, or the type and fingerprint of an SSH key.
func (r Recipient) String() string { return r.name }

// Identity is the private key of a [Recipient]. It decrypts the cluster's keys in an archive.
type Identity = age.Identity

// ParseRecipient parses an age recipient (age1…) or an SSH public key (ssh-ed25519 … or ssh-rsa …).
func ParseRecipient(text string) (Recipient, error) {
	text = strings.TrimSpace(text)
	switch {
	case strings.HasPrefix(text, "AGE-SECRET-KEY-"):
		return Recipient{}, errors.New("this is an identity, a private key: give its recipient, the line age1… beside it")
	case strings.HasPrefix(text, "ssh-"):
		key, err := agessh.ParseRecipient(text)
		if err != nil {
			return Recipient{}, fmt.Errorf("recipient %q: %w", shorten(text), err)
		}
		public, _, _, _, err := ssh.ParseAuthorizedKey([]byte(text))
		if err != nil {
			return Recipient{}, fmt.Errorf("recipient %q: %w", shorten(text), err)
		}
		return Recipient{name: public.Type() + " " + ssh.FingerprintSHA256(public), key: key}, nil
	case strings.HasPrefix(text, "age1"):
		keys, err := age.ParseRecipients(strings.NewReader(text))
		if err != nil || len(keys) != 1 {
			return Recipient{}, fmt.Errorf("recipient %q is no sound recipient of age: %w", shorten(text), err)
		}
		return Recipient{name: text, key: keys[0]}, nil
	}
	return Recipient{}, fmt.Errorf("recipient %q: expected age1… or a line of an SSH public key, ssh-ed25519 … or ssh-rsa …", shorten(text))
}

// ParseRecipients parses one recipient per line. It skips empty lines and lines that begin with #.
func ParseRecipients(text string) ([]Recipient, error) {
	var out []Recipient
	var errs []error
	for i, line := range strings.Split(text, "\n") {
		line = strings.TrimSpace(line)
		if line == "" || strings.HasPrefix(line, "#") {
			continue
		}
		r, err := ParseRecipient(line)
		if err != nil {
			errs = append(errs, fmt.Errorf("line %d: %w", i+1, err))
		}
		out = append(out, r)
	}
	return out, errors.Join(errs...)
}

// ReadIdentities reads a file of age identities, as age-keygen writes it, or an SSH private key without a passphrase.
// Errors never quote the file's contents.
func ReadIdentities(path string) ([]Identity, error) {
	text, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	if bytes.Contains(text, []byte("PRIVATE KEY-----")) {
		key, err := agessh.ParseIdentity(text)
		var locked *ssh.PassphraseMissingError
		if errors.As(err, &locked) {
			return nil, fmt.Errorf("identity %s has a passphrase: give one without, such as a copy made by ssh-keygen -p", path)
		}
		if err != nil {
			return nil, fmt.Errorf("identity %s: not a readable SSH key of type ed25519 or RSA", path)
		}
		return []Identity{key}, nil
	}
	keys, err := age.ParseIdentities(bytes.NewReader(text))
	if err != nil {
		return nil, fmt.Errorf("identity %s: expected lines AGE-SECRET-KEY-1…, as age-keygen writes them, or an SSH private key", path)
	}
	return keys, nil
}

// shorten truncates text for an error message, in case it is a secret that was passed by mistake.
func shorten(text string) string {
	const most = 24
	if len(text) > most {
		return text[:most] + "…"
	}
	return text
}
