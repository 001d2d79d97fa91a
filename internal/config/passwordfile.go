package config

import (
	"bytes"
	"errors"

	"github.com/slipway/slipway/internal/config/hclfile"
)

// ReadPassword returns the password in the file at path, without the line end. It fails if other users can access the
// file, or if the file is not exactly one non-empty line.
func ReadPassword(path string) (string, error) {
	content, err := hclfile.ReadSecretFile(path)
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
