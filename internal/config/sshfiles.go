package config

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strings"

	"golang.org/x/crypto/ssh"

	"github.com/slipway/slipway/internal/config/hclfile"
)

// CheckPrivateKey returns an error unless path is an SSH private key that only its owner can access. It accepts a key
// with a passphrase, because the SSH agent may hold that key.
func CheckPrivateKey(path string) error {
	pem, err := hclfile.ReadSecretFile(path)
	if _, missing := os.Stat(path); errors.Is(missing, fs.ErrNotExist) {
		return fmt.Errorf("%w. If you have no key yet, ssh-keygen -t ed25519 makes one", err)
	}
	if err != nil {
		return err
	}
	var locked *ssh.PassphraseMissingError
	if _, err = ssh.ParseRawPrivateKey(pem); err == nil || errors.As(err, &locked) {
		return nil
	}
	if strings.Contains(err.Error(), "unhandled key type") { // a security key, which the agent may hold
		return nil
	}
	if _, _, _, _, err := ssh.ParseAuthorizedKey(pem); err == nil {
		return errors.New("this is a public key. Name the private one: the same path without .pub")
	}
	return errors.New("this is not an SSH private key. Expected a key as ssh-keygen makes it (OpenSSH or PEM)")
}

func passwordFile(path string) error {
	content, err := hclfile.ReadSecretFile(path)
	if err == nil && len(bytes.TrimSpace(content)) == 0 {
		err = errors.New("the file is empty. Expected the sudo password on its first line")
	}
	if err == nil && bytes.Contains(content, []byte("PRIVATE KEY-----")) {
		err = errors.New("this is a private key, and it would be sent to the machines. Expected the sudo password")
	}
	return err
}

func knownHosts(path string) error {
	if _, err := hclfile.ReadFile(path); err != nil {
		return fmt.Errorf("%s. Every machine's host key is checked against this file. To collect the keys, run "+
			"slipway hosts scan", hclfile.Reason(err))
	}
	return nil
}
