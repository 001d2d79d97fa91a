// Package access holds the list of who may use the API with a client certificate, and computes the API servers'
// settings from it. Copies of the list are merged, never replaced, so an old copy cannot give access back. The package
// does no I/O. See docs/decisions/0082-access-is-a-list-that-only-grows.md.
package access

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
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

// format is the version of the list that this program reads and writes.
const format = 1

// keepExpired is how long an entry stays after it has expired, for machines whose clocks are behind.
const keepExpired = 24 * time.Hour

// List says which client certificates the API servers accept. It holds no secret. The zero value is the list of a
// cluster in which nothing was granted or revoked. Methods return a new List, and leave their receiver unchanged.
type List struct {
	Grants  []Grant  `json:"grants,omitempty"`  // sorted by ID
	Denials []Denial `json:"denials,omitempty"` // sorted by user
	Admin   Admin    `json:"admin,omitzero"`
}

type listFile struct {
	Format int `json:"format"`
	List
}

// Encode returns the content of [ListPath]. Equal lists give equal bytes.
func (l List) Encode() []byte {
	text, _ := json.MarshalIndent(listFile{format, l}, "", "  ") // never fails: all times are within the years 0 to 9999
	return append(text, '\n')
}

// Decode parses and checks the result of [List.Encode]. Empty text is the empty list. A list that passes cannot keep
// an API server from starting.
func Decode(text []byte) (List, error) {
	if len(text) == 0 {
		return List{}, nil
	}
	var file listFile
	if err := json.Unmarshal(text, &file); err != nil {
		return List{}, errors.New("the access list is damaged: expected JSON")
	}
	if file.Format != format {
		return List{}, fmt.Errorf("the access list has format %d: use the newer Slipway that wrote it", file.Format)
	}
	errs := []error{file.Admin.check()}
	for _, g := range file.Grants {
		errs = append(errs, g.check())
	}
	for _, d := range file.Denials {
		errs = append(errs, d.check())
	}
	if err := cmp.Or(errs...); err != nil {
		return List{}, fmt.Errorf("the access list is damaged: %w", err)
	}
	return List{}.Merge(file.List, time.Time{}), nil
}

// Merge returns the union of l and other, without the entries that had expired a day before now. A revoked grant
// stays revoked. Of two denials of one name, and of two administrators, the later one counts.
func (l List) Merge(other List, now time.Time) List {
	isOver := func(expires time.Time) bool { return !expires.IsZero() && now.After(expires.Add(keepExpired)) }
	grants := slices.DeleteFunc(slices.Concat(l.Grants, other.Grants), func(g Grant) bool { return isOver(g.Expires) })
	slices.SortStableFunc(grants, compareGrants)
	denials := slices.DeleteFunc(slices.Concat(l.Denials, other.Denials), func(d Denial) bool { return isOver(d.Expires) })
	slices.SortStableFunc(denials, compareDenials)
	return List{
		Grants:  slices.CompactFunc(grants, func(a, b Grant) bool { return bytes.Equal(a.CA, b.CA) }),
		Denials: slices.CompactFunc(denials, func(a, b Denial) bool { return a.User == b.User }),
		Admin:   slices.MaxFunc([]Admin{l.Admin, other.Admin}, compareAdmins),
	}
}

// Covers reports whether merging other into l adds nothing.
func (l List) Covers(other List, now time.Time) bool {
	return bytes.Equal(l.Merge(other, now).Encode(), l.Merge(List{}, now).Encode())
}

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
