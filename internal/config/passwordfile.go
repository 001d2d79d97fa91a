package config

import (
	"bytes"
	"errors"

	"github.com/slipway/slipway/internal/config/hclfile"
)

// ReadPassword reads a password: the one line of a file that nobody else may read.
func ReadPassword(path string) (string, error) {
	content, err := hclfile.SecretFile(path)
	if err != nil {
		return "", err
	}
	password := bytes.TrimRight(content, "\r\n")
	if len(password) == 0 || bytes.ContainsAny(password, "\r\n\x00") {
		return "", errors.New("expected one line, and nothing but the password on it")
	}
	return string(password), nil
}

func checkPassword(path string) error {
	_, err := ReadPassword(path)
	return err
}
