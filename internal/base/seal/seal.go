// Package seal encrypts texts that pass through remedies, logs and saved plans, and that only their author may read again.
package seal

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/slipway/slipway/internal/base/secret"
)

const (
	prefix = "slipway-sealed:"
	// blockSize is what a text is padded to a multiple of, so that the length of a password does not show.
	blockSize = 32
)

// Key is a secret with at least 128 random bits.
type Key []byte

// IsSealed reports whether text looks like a result of [Key.Seal].
func IsSealed(text string) bool { return strings.HasPrefix(text, prefix) }

// Seal returns text encrypted, as one word that needs no quotes in a shell. The same key, label and text give the same
// word, so that output does not differ between runs. Without the key, a guess of the text cannot be tested.
func (k Key) Seal(label, text string) string {
	padded := append([]byte(text), 0x80)
	padded = append(padded, make([]byte, (blockSize-len(padded)%blockSize)%blockSize)...)
	aead := k.cipher()
	nonce := k.derive(fmt.Sprintf("nonce %q %s", label, text))[:aead.NonceSize()]
	return prefix + base64.RawURLEncoding.EncodeToString(aead.Seal(nonce, nonce, padded, []byte(label)))
}

// Open returns the text that [Key.Seal] has sealed with the same label.
func (k Key) Open(label, sealed string) (string, error) {
	aead := k.cipher()
	raw, err := base64.RawURLEncoding.DecodeString(strings.TrimPrefix(sealed, prefix))
	if err != nil || len(raw) < aead.NonceSize() {
		return "", errors.New("it is damaged")
	}
	padded, err := aead.Open(nil, raw[:aead.NonceSize()], raw[aead.NonceSize():], []byte(label))
	if err != nil {
		return "", errors.New("it is damaged, or was encrypted with another key")
	}
	return strings.TrimSuffix(strings.TrimRight(string(padded), "\x00"), "\x80"), nil
}

func (k Key) derive(purpose string) []byte {
	mac := hmac.New(sha256.New, k)
	mac.Write([]byte(purpose))
	return mac.Sum(nil)
}

func (k Key) cipher() cipher.AEAD {
	block, _ := aes.NewCipher(k.derive("cipher")) // fails only for another size of key
	aead, _ := cipher.NewGCM(block)               // and this for another size of block
	return aead
}

// ReadKey reads the key that [EnsureKey] has saved at path. It refuses a file that others may read.
func ReadKey(path string) (Key, error) {
	const shortest = 26 // as rand.Text
	key, err := secret.Read(path)
	if err == nil && len(key) < shortest {
		err = errors.New("it is no key: delete it")
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return key, nil
}

// EnsureKey is like [ReadKey], but creates the key and its directory if there is none. Concurrent calls get the same key.
func EnsureKey(path string) (Key, error) {
	if key, err := ReadKey(path); !errors.Is(err, fs.ErrNotExist) {
		return key, err
	}
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return nil, err
	}
	file, err := os.CreateTemp(filepath.Dir(path), ".key-")
	if err != nil {
		return nil, err
	}
	defer os.Remove(file.Name()) //nolint:errcheck // it is as private as the key
	_, err = file.WriteString(rand.Text() + "\n")
	if err := errors.Join(err, file.Sync(), file.Close()); err != nil {
		return nil, err
	}
	if err := os.Link(file.Name(), path); err != nil && !errors.Is(err, fs.ErrExist) { // a rename would replace another's key
		return nil, err
	}
	return ReadKey(path)
}
