// Package access holds the list of who may use the API with a client certificate, and computes the API servers'
// settings from it. Copies of the list are merged, never replaced, so an old copy cannot give access back. The package
// does no I/O. See docs/decisions/0082-access-is-a-list-that-only-grows.md.
package access

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"time"
	"unicode"

	"github.com/slipway/slipway/internal/base/layout"
)

// The files on a control plane. They are in a directory that the API server's pod mounts, because a pod does not see a
// mounted file being replaced.
const (
	ListPath          = layout.PKI + "/access.json"         // the [List]
	AuthorizersPath   = layout.PKI + "/authorizers.yaml"    // the authorizers that follow the denials
	ClientCAPath      = layout.PKI + "/client-ca.crt"       // written from the list: see [List.ClientCAs]
	AuthorizationPath = layout.PKI + "/authorization.yaml"  // written from the list: see [List.Authorization]
	WebhookPath       = layout.PKI + "/access-webhook.conf" // the kubeconfig of the webhook that denies
)

// keepExpired is how long an entry stays after it has expired, for machines whose clocks are behind.
const keepExpired = 24 * time.Hour

// List says which client certificates the API servers accept. It holds no secret. The zero value is the list of a
// cluster in which nothing was granted or revoked. Methods return a new List, and leave their receiver unchanged.
type List struct {
	Grants  []Grant  `json:"grants,omitempty"`  // sorted by ID
	Denials []Denial `json:"denials,omitempty"` // sorted by user
	Admin   Admin    `json:"admin,omitzero"`
	// Settled says that the former CA is no longer trusted, so the entries that were inherited from it have ended.
	Settled bool `json:"settled,omitempty"`
}

// Merge returns the union of l and other, without the entries that had expired a day before now. A revoked grant
// stays revoked. Of two denials of one name, and of two administrators, the later one counts. Both lists must belong to
// the same CA: see [Decode].
func (l List) Merge(other List, now time.Time) List {
	settled := l.Settled || other.Settled
	isOver := func(expires time.Time) bool { return !expires.IsZero() && now.After(expires.Add(keepExpired)) }
	grants := slices.DeleteFunc(slices.Concat(l.Grants, other.Grants), func(g Grant) bool { return isOver(g.Expires) })
	slices.SortStableFunc(grants, compareGrants)
	denials := slices.DeleteFunc(slices.Concat(l.Denials, other.Denials), func(d Denial) bool {
		return isOver(d.Expires) || d.Inherited && settled || isForged(d.Serial, now)
	})
	slices.SortStableFunc(denials, compareDenials)
	admins := slices.DeleteFunc([]Admin{{}, l.Admin, other.Admin}, func(a Admin) bool {
		return a.Inherited && settled || isForged(a.Serial, now)
	})
	return List{
		Grants:  slices.CompactFunc(grants, func(a, b Grant) bool { return bytes.Equal(a.CA, b.CA) }),
		Denials: slices.CompactFunc(denials, func(a, b Denial) bool { return a.User == b.User }),
		Admin:   slices.MaxFunc(admins, compareAdmins),
		Settled: settled,
	}
}

// isForged reports whether serial is too high to be a count of changes. The limit rises every second, so a thief cannot
// write a serial that no later change exceeds. The zero time sets no limit.
func isForged(serial int, now time.Time) bool {
	const limitIn1970 = 1 << 20
	return !now.IsZero() && int64(serial) > limitIn1970+now.Unix()
}

// Covers reports whether merging other into l adds nothing.
func (l List) Covers(other List, now time.Time) bool {
	return bytes.Equal(l.Merge(other, now).marshal(), l.Merge(List{}, now).marshal())
}

// inherit returns what the next CA takes over from l: no grant, and the other entries until [List.Settle].
func (l List) inherit() List {
	next := List{Denials: slices.Clone(l.Denials), Admin: l.Admin}
	for i := range next.Denials {
		next.Denials[i].Inherited = true
	}
	next.Admin.Inherited = l.Admin.Serial > 0
	return next
}

// HasInherited reports whether l has entries that were made under a former CA.
func (l List) HasInherited() bool {
	return l.Admin.Inherited || slices.ContainsFunc(l.Denials, func(d Denial) bool { return d.Inherited })
}

// Settle returns l without the entries that were made under a former CA. No merge brings them back. Call it only when
// nothing trusts that CA any more, because its revoked certificates would work again.
func (l List) Settle(now time.Time) List { return l.Merge(List{Settled: true}, now) }

// longestName is enough for "system:node:" and a DNS name.
const longestName = 270

func checkName(name string) error {
	if name == "" || len(name) > longestName || strings.ContainsFunc(name, func(r rune) bool { return !unicode.IsPrint(r) }) {
		return fmt.Errorf("%.40q is not a name: expected 1 to %d printable characters", name, longestName)
	}
	return nil
}

// stamp returns t as the list stores it.
func stamp(t time.Time) time.Time { return t.UTC().Truncate(time.Second) }
