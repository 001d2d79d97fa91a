package pki

import (
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/pki/access"
)

// The lifetimes of a user's client certificate.
const (
	DefaultUserLifetime = 30 * 24 * time.Hour // the default
	MinUserLifetime     = 10 * time.Minute    // the minimum of the CertificateSigningRequest API too
	MaxUserLifetime     = 365 * 24 * time.Hour
)

// longestName is how many characters X.509 allows in a common name and an organization. Some TLS libraries refuse more.
const longestName = 64

// User is a human user of the Kubernetes API, as a client certificate identifies it. RBAC roles are bound to its name
// or its groups.
type User struct {
	Name   string
	Groups []string
}

// Validate returns an error if the name or a group is empty, is longer than 64 characters, has unprintable characters or
// surrounding spaces, or begins with a reserved prefix such as "system:".
func (p User) Validate() error {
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
	for _, own := range config.ReservedUserPrefixes() {
		if strings.HasPrefix(name, own) {
			return fmt.Errorf("%s %q is refused: names that begin with %q belong to the cluster itself, and some have all rights. Choose another name, and bind a role to it", kind, name, own)
		}
	}
	return nil
}

// IssueUser issues a client certificate for p that is valid from five minutes before now until lifetime after now. A new
// CA signs it, whose key is thrown away. API servers accept the certificate only while their access list has the
// returned grant.
func IssueUser(p User, algorithm string, lifetime time.Duration, now time.Time) (KeyPair, access.Grant, error) {
	if err := p.Validate(); err != nil {
		return KeyPair{}, access.Grant{}, err
	}
	// Anybody can read the CA's name in a TLS handshake, so it does not name the person. The algorithm is the one with
	// the smallest certificates.
	ca, err := newAuthority(Authority{Name: p.Name, CN: "slipway-" + rand.Text()[:16]}, "ecdsa-p256", lifetime, now)
	if err != nil {
		return KeyPair{}, access.Grant{}, err
	}
	cert, key, err := ca.signer()
	if err != nil {
		return KeyPair{}, access.Grant{}, err
	}
	grant := access.Grant{User: p.Name, Groups: p.Groups, Issued: now.UTC().Truncate(time.Second), Expires: cert.NotAfter, CA: cert.Raw}
	o := order{cn: p.Name, groups: append(slices.Clip(p.Groups), grant.Group()), usages: leafUsages(Client), algorithm: algorithm}
	kp, err := authoritySigner{cert: cert, key: key}.issue(o, lifetime, now)
	if err != nil {
		return KeyPair{}, access.Grant{}, fmt.Errorf("issue the certificate of %s: %w", p.Name, err)
	}
	return kp, grant, nil
}

// AccessKeys returns the keys that authenticate the copies of the access list.
func (s *Set) AccessKeys() access.Keys {
	own := s.authorities[KubernetesCA].Key
	switch other, rotates := s.history.Standby[KeyKubernetesCA]; {
	case !rotates:
		return access.Keys{Newest: own}
	case s.history.Phase == Trusting:
		return access.Keys{Newest: other.Secret, Outgoing: own}
	default:
		return access.Keys{Newest: own, Outgoing: other.Secret}
	}
}

// AccessKeysOf returns the [Set.AccessKeys] of a control plane. keyring is the content of its [KeyringPath], or nil if it
// has none. caKey is the key of its Kubernetes CA.
func AccessKeysOf(keyring, caKey []byte) (access.Keys, error) {
	if keyring == nil {
		return access.Keys{Newest: caKey}, nil
	}
	s, err := FromKeyring(keyring)
	if err != nil {
		return access.Keys{}, err
	}
	return s.AccessKeys(), nil
}

// AccessFile returns s.Access as the content of [access.ListPath].
func (s *Set) AccessFile() []byte { return s.Access.Encode(s.AccessKeys()) }

// MergeAccess merges a copy of the access list into s.Access, and reports whether that has added anything. It ignores a
// copy that is damaged, or that belongs to a CA which s does not accept.
func (s *Set) MergeAccess(text []byte, now time.Time) bool {
	list, err := access.Decode(text, s.AccessKeys())
	if err != nil || s.Access.Covers(list, now) {
		return false
	}
	s.Access = s.Access.Merge(list, now)
	return true
}

// changeKeys calls change, which may give s a newer Kubernetes CA. It then keeps of s.Access only what that CA inherits.
func (s *Set) changeKeys(change func()) {
	former := s.AccessFile()
	change()
	s.Access = access.List{}
	s.MergeAccess(former, time.Time{})
}
