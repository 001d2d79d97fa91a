package access

import (
	"cmp"
	"crypto/rand"
	"fmt"
	"regexp"
	"strings"
	"time"
)

// FirstAdmin is the administrator's user name until it is revoked. It is kubeadm's. Later names begin with it.
const FirstAdmin = "kubernetes-admin"

var laterAdmin = regexp.MustCompile(`^` + FirstAdmin + `-[a-z0-9]{10}$`)

// Admin says which name the administrator's certificates have. The cluster's CA signs them, so each control plane and
// each operator can issue one, and no private key has to travel. A revocation chooses a new name, and denies all others.
type Admin struct {
	Serial int       `json:"serial"` // counts the revocations
	Name   string    `json:"name"`
	Since  time.Time `json:"since"` // when the former name was revoked
	// Inherited is set if the revocation was made under a former CA. It ends with [List.Settle].
	Inherited bool `json:"inherited,omitempty"`
}

func (a Admin) check() error {
	if a != (Admin{}) && (a.Serial <= 0 || !laterAdmin.MatchString(a.Name)) {
		return fmt.Errorf("%.40q is not a name of the administrator", a.Name)
	}
	return nil
}

// isOwn reports whether a is a revocation that was made under the newest CA.
func (a Admin) isOwn() bool { return a.Serial > 0 && !a.Inherited }

func compareAdmins(a, b Admin) int {
	return cmp.Or(trueFirst(b.isOwn(), a.isOwn()), cmp.Compare(a.Serial, b.Serial), cmp.Compare(a.Name, b.Name),
		a.Since.Compare(b.Since))
}

// AdminName returns the user name in the administrator's valid certificates.
func (l List) AdminName() string { return cmp.Or(l.Admin.Name, FirstAdmin) }

// MayRenameAdmin reports whether the administrator may have had another name than [List.AdminName].
func (l List) MayRenameAdmin() bool { return l.Admin.Serial > 0 || l.Settled }

// RevokeAdmin returns l with a new name for the administrator. The name is random, so a thief cannot have had a
// certificate signed for it in advance.
func (l List) RevokeAdmin(now time.Time) List {
	serial := l.Merge(List{}, now).Admin.Serial + 1
	l.Admin = Admin{Serial: serial, Name: FirstAdmin + "-" + strings.ToLower(rand.Text()[:10]), Since: stamp(now)}
	return l
}
