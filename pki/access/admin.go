package access

import (
	"cmp"
	"crypto/rand"
	"fmt"
	"math"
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
}

func (a Admin) check() error {
	if a != (Admin{}) && (a.Serial <= 0 || !laterAdmin.MatchString(a.Name)) {
		return fmt.Errorf("%.40q is not a name of the administrator", a.Name)
	}
	return nil
}

func compareAdmins(a, b Admin) int {
	return cmp.Or(cmp.Compare(a.Serial, b.Serial), cmp.Compare(a.Name, b.Name), a.Since.Compare(b.Since))
}

// AdminName returns the user name in the administrator's valid certificates.
func (l List) AdminName() string { return cmp.Or(l.Admin.Name, FirstAdmin) }

// RevokeAdmin returns l with a new name for the administrator. The name is random, so a thief cannot have had a
// certificate signed for it in advance.
func (l List) RevokeAdmin(now time.Time) List {
	serial := min(l.Admin.Serial, math.MaxInt-1) + 1 // a forged list must not make it overflow
	l.Admin = Admin{Serial: serial, Name: FirstAdmin + "-" + strings.ToLower(rand.Text()[:10]), Since: stamp(now)}
	return l
}
