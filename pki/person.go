package pki

import (
	"errors"
	"fmt"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/slipway/slipway/internal/config"
)

// How long a person's certificate is valid. Kubernetes cannot revoke certificates: whoever has one has access until it ends.
const (
	PersonLifetime    = 30 * 24 * time.Hour // unless somebody asks for another
	MinPersonLifetime = 10 * time.Minute    // as Kubernetes' own API for certificates has it
	MaxPersonLifetime = 365 * 24 * time.Hour
)

// longestName is how many characters X.509 allows in a common name and an organization. Some TLS libraries refuse more.
const longestName = 64

// Person is a user of the cluster's API. The API knows who it is by a certificate, and what it may do by roles that are bound to the name or the groups.
type Person struct {
	Name   string
	Groups []string
}

// Check refuses names that have rights by themselves or stand for a part of the cluster, and those that cannot be told from others on a screen.
func (p Person) Check() error {
	errs := []error{checkName("user", p.Name)}
	for _, group := range p.Groups {
		errs = append(errs, checkName("group", group))
	}
	return errors.Join(errs...)
}

func checkName(kind, name string) error {
	hidden := func(r rune) bool { return !unicode.IsPrint(r) }
	length := utf8.RuneCountInString(name)
	switch {
	case name == "":
		return fmt.Errorf("the name of a %s is empty", kind)
	case length > longestName:
		return fmt.Errorf("%s %.20q… has %d characters: a certificate takes names of at most %d", kind, name, length, longestName)
	case strings.TrimSpace(name) != name || strings.ContainsFunc(name, hidden) || !utf8.ValidString(name):
		return fmt.Errorf("%s %q begins or ends with a space, or has characters that cannot be seen", kind, name)
	}
	for _, own := range config.ReservedNames() {
		if strings.HasPrefix(name, own) {
			return fmt.Errorf("%s %q is refused: names that begin with %q belong to the cluster itself, and some have all rights. Choose another name, and bind a role to it", kind, name, own)
		}
	}
	return nil
}

// IssuePerson makes the certificate with which p logs in, valid from five minutes before now for the lifetime, but no longer than the cluster's
// authority. Nothing keeps it but the caller. It returns when the certificate ends.
func (s *Set) IssuePerson(p Person, algorithm string, lifetime time.Duration, now time.Time) (KeyPair, time.Time, error) {
	if err := p.Check(); err != nil {
		return KeyPair{}, time.Time{}, err
	}
	signers, err := s.signers(now)
	if err != nil {
		return KeyPair{}, time.Time{}, err
	}
	kp, err := signers[Kubernetes].issue(order{cn: p.Name, groups: p.Groups, usages: leafUsages(Client), algorithm: algorithm}, lifetime, now)
	if err != nil {
		return KeyPair{}, time.Time{}, fmt.Errorf("issue the certificate of %s: %w", p.Name, err)
	}
	cert, err := kp.parse()
	if err != nil {
		return KeyPair{}, time.Time{}, fmt.Errorf("issue the certificate of %s: %w", p.Name, err)
	}
	return kp, cert.NotAfter, nil
}
