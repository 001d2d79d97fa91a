package access

import (
	"cmp"
	"crypto/sha256"
	"crypto/x509"
	"encoding/hex"
	"encoding/pem"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
)

// MaxGrants is how many grants may be in the list, revoked ones included. Each TLS handshake of an API server lists the
// names of all client CAs, in at most 64 KiB. A ConfigMap of at most 1 MiB holds their certificates.
const MaxGrants = 500

// The limits of a grant's CA, in bytes. [MaxGrants] depends on them.
const (
	maxSubjectSize = 64
	maxCASize      = 768
)

// Grant describes the client certificate of one person. A CA of its own has signed it, whose key was thrown away.
type Grant struct {
	User    string    `json:"user"`
	Groups  []string  `json:"groups,omitempty"`
	Issued  time.Time `json:"issued"`
	Expires time.Time `json:"expires"`
	Revoked time.Time `json:"revoked,omitzero"` // zero while the grant holds
	CA      []byte    `json:"ca"`               // DER
}

// ID returns a hash of the grant's CA. The holder of the client certificate cannot change it.
func (g Grant) ID() string {
	sum := sha256.Sum256(g.CA)
	return hex.EncodeToString(sum[:8])
}

// Group returns the group that only the grant's certificate has. It exempts the certificate from a [Denial] of its
// user, until the grant is revoked.
func (g Grant) Group() string { return "slipway:grant:" + g.ID() }

// IsRevoked reports whether the grant was revoked.
func (g Grant) IsRevoked() bool { return !g.Revoked.IsZero() }

func (g Grant) check() error {
	errs := []error{checkName(g.User)}
	// Its revocation would deny a part of the cluster, or make the list invalid.
	if strings.HasPrefix(g.User, "system:") || strings.HasPrefix(g.User, FirstAdmin) {
		errs = append(errs, fmt.Errorf("%.40q is not the name of a person", g.User))
	}
	for _, group := range g.Groups {
		errs = append(errs, checkName(group))
	}
	ca, err := x509.ParseCertificate(g.CA)
	if err != nil || len(g.CA) > maxCASize || len(ca.RawSubject) > maxSubjectSize || !ca.NotAfter.Equal(g.Expires) {
		errs = append(errs, fmt.Errorf("the grant for %.40q has no CA of the kind that Slipway makes", g.User))
	}
	return cmp.Or(errs...)
}

// compareGrants sorts by ID. Among copies of one grant, the earliest revocation is first.
func compareGrants(a, b Grant) int {
	return cmp.Or(cmp.Compare(a.ID(), b.ID()), trueFirst(a.IsRevoked(), b.IsRevoked()), a.Revoked.Compare(b.Revoked))
}

func trueFirst(a, b bool) int {
	switch {
	case a == b:
		return 0
	case a:
		return -1
	}
	return 1
}

// WithGrant returns l with g. It returns an error if the list is full.
func (l List) WithGrant(g Grant, now time.Time) (List, error) {
	next := l.Merge(List{Grants: []Grant{g}}, now)
	if len(next.Grants) > MaxGrants {
		return l, errors.New("the access list is full: it holds " + fmt.Sprint(MaxGrants) +
			" kubeconfigs, each until a day after it has expired. Use OIDC for many people")
	}
	return next, g.check()
}

// RevokeGrants returns l with all its grants revoked. It denies no name.
func (l List) RevokeGrants(now time.Time) List {
	return l.revokeGrants(func(Grant) bool { return true }, now)
}

func (l List) revokeGrants(matches func(Grant) bool, now time.Time) List {
	l.Grants = slices.Clone(l.Grants)
	for i, g := range l.Grants {
		if matches(g) && !g.IsRevoked() {
			l.Grants[i].Revoked = stamp(now)
		}
	}
	return l
}

// Accepted returns the grants that are not revoked, oldest first. Copies of the list that grew apart can together have
// more than [MaxGrants]. It then leaves out the newest.
func (l List) Accepted() []Grant {
	grants := slices.DeleteFunc(slices.Clone(l.Grants), Grant.IsRevoked)
	slices.SortStableFunc(grants, func(a, b Grant) int { return a.Issued.Compare(b.Issued) })
	return grants[:min(len(grants), MaxGrants)]
}

// ClientCAs returns the content of [ClientCAPath]: clusterCAs, which is PEM, and the CAs of the accepted grants.
func (l List) ClientCAs(clusterCAs []byte) []byte {
	text := slices.Clone(clusterCAs)
	if len(text) > 0 && text[len(text)-1] != '\n' {
		text = append(text, '\n')
	}
	for _, g := range l.Accepted() {
		text = append(text, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: g.CA})...)
	}
	return text
}
