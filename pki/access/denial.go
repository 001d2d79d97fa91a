package access

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"
)

// NodePrefix begins the user name of a kubelet.
const NodePrefix = "system:node:"

// Denial refuses all client certificates with one user name, except those of grants that are not revoked.
type Denial struct {
	User   string    `json:"user"`
	Serial int       `json:"serial"` // counts the changes of this denial
	At     time.Time `json:"at"`
	// Removed is set for a worker that was denied only because it left the cluster.
	Removed bool `json:"removed,omitempty"`
	// Lifted is set for a node whose name is in use again. The denial then has no effect.
	Lifted bool `json:"lifted,omitempty"`
	// Expires is when the last certificate with the name has expired. It is zero if that is unknown.
	Expires time.Time `json:"expires,omitzero"`
	// Inherited is set if the denial was made under a former CA. It ends with [List.Settle].
	Inherited bool `json:"inherited,omitempty"`
}

func (d Denial) check() error {
	isNode := strings.HasPrefix(d.User, NodePrefix)
	if !isNode && (d.Lifted || strings.HasPrefix(d.User, "system:")) {
		return fmt.Errorf("the denial of %.40q is not one that Slipway makes", d.User)
	}
	return checkName(d.User)
}

// compareDenials sorts by user. Among the denials of one user, the latest is first, and then the strictest.
func compareDenials(a, b Denial) int {
	return cmp.Or(cmp.Compare(a.User, b.User), trueFirst(!a.Inherited, !b.Inherited), cmp.Compare(b.Serial, a.Serial),
		trueFirst(!a.Lifted, !b.Lifted), trueFirst(!a.Removed, !b.Removed), a.At.Compare(b.At), b.Expires.Compare(a.Expires))
}

// FindDenial returns the denial of user, and whether it is in force.
func (l List) FindDenial(user string) (Denial, bool) {
	i := slices.IndexFunc(l.Denials, func(d Denial) bool { return d.User == user })
	if i < 0 {
		return Denial{}, false
	}
	return l.Denials[i], !l.Denials[i].Lifted
}

// withDenial returns l with d in the place of any former denial of its user.
func (l List) withDenial(d Denial, now time.Time) List {
	former, _ := l.Merge(List{}, now).FindDenial(d.User)
	d.Serial, d.At, d.Inherited = former.Serial+1, stamp(now), false
	return l.Merge(List{Denials: []Denial{d}}, now)
}

// Revoke returns l with all grants of user revoked, and with the name denied until the CA is replaced. It is idempotent.
func (l List) Revoke(user string, now time.Time) List {
	l = l.Merge(List{}, now).revokeGrants(func(g Grant) bool { return g.User == user }, now)
	if d, denied := l.FindDenial(user); denied && !d.Removed && !d.Inherited {
		return l
	}
	return l.withDenial(Denial{User: user}, now)
}

// RemoveNode returns l with the kubelet of the named node denied until expires, unless it is denied already.
func (l List) RemoveNode(name string, expires, now time.Time) List {
	former, denied := l.FindDenial(NodePrefix + name)
	if denied && former.Inherited { // the node may have a certificate of the newest CA
		return l.withDenial(former, now)
	}
	if denied {
		return l
	}
	// An entry must outlive the one that it replaces, which other copies may still have.
	if former.Serial > 0 && (former.Expires.IsZero() || former.Expires.After(expires)) {
		expires = former.Expires
	}
	return l.withDenial(Denial{User: NodePrefix + name, Removed: true, Expires: stamp(expires)}, now)
}

// AdmitNode returns l without the denial of the named node. Earlier certificates with that name then work again.
func (l List) AdmitNode(name string, now time.Time) List {
	d, denied := l.FindDenial(NodePrefix + name)
	if !denied {
		return l
	}
	d.Lifted = true
	return l.withDenial(d, now)
}
