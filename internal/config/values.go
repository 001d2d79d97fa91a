package config

import (
	"bytes"
	"errors"
	"strings"

	"k8s.io/client-go/util/cert"

	"github.com/slipway/slipway/internal/base/secret"
	"github.com/slipway/slipway/internal/base/textfile"
	"github.com/slipway/slipway/internal/config/hclfile"
)

// authorities reads an attribute that holds CA certificates, as a path or as PEM text. It returns them as PEM, or "" if
// the attribute is absent or invalid.
func authorities(s hclfile.Section, name string) string {
	text, from, ok := s.Content(name, "certificate")
	if !ok {
		return ""
	}
	certs, err := cert.ParseCertsPEM(textfile.SplitPEM([]byte(text)))
	switch {
	case strings.Contains(text, "PRIVATE KEY-----"):
		s.Errorf(s.At(name), "Secret in the file", "%s holds a private key, and every node may read this setting. Name a file that holds the authority's certificate alone.", from)
	case err != nil:
		s.Errorf(s.At(name), "Unusable certificate", "%s holds no certificate in PEM form that can be read: %s.", from, err)
	case len(certs) > 20:
		s.Errorf(s.At(name), "Too many certificates", "%s holds %d, and becomes part of the cluster's declaration. Name the server's own authority.", from, len(certs))
	default:
		if pem, err := cert.EncodeCertificates(certs...); err == nil { // without what stands between them
			return string(pem)
		}
	}
	return ""
}

// ReadPassword returns the password that source names, without the line end: see [secret.Read]. It fails if that
// is not exactly one non-empty line.
func ReadPassword(source string) (string, error) {
	content, err := secret.Read(source)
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
