package release

import (
	"bytes"
	"encoding/base64"
	"errors"
	"fmt"

	"github.com/hiddeco/sshsig"
	"golang.org/x/crypto/ssh"
)

// key is the public half of the key that signs releases, in base64. Only cmd/release sets it, through the linker: a
// program that was built in another way is as local as its bundles.
var key string

// KeyFingerprint returns the fingerprint of the release key that is linked into this program, or "" for a local build.
func KeyFingerprint() (string, error) {
	if key == "" {
		return "", nil
	}
	raw, err := base64.StdEncoding.DecodeString(key)
	if err != nil {
		return "", fmt.Errorf("the release key in this program: %w", err)
	}
	public, err := ssh.ParsePublicKey(raw)
	if err != nil {
		return "", fmt.Errorf("the release key in this program: %w", err)
	}
	return ssh.FingerprintSHA256(public), nil
}

// VerifySignature verifies an armored SSH signature of message in the given namespace, and returns the fingerprint of the
// signing key. The caller must decide whether to trust that key.
func VerifySignature(namespace string, message, signature []byte) (string, error) {
	s, err := sshsig.Unarmor(signature)
	if err != nil {
		return "", fmt.Errorf("unreadable signature: %w", err)
	}
	if err := sshsig.Verify(bytes.NewReader(message), s, s.PublicKey, s.HashAlgorithm, namespace); err != nil {
		return "", errors.New("the signature is of other contents")
	}
	return ssh.FingerprintSHA256(s.PublicKey), nil
}
