package list

import (
	"cmp"
	"slices"

	"github.com/slipway/slipway/internal/check/status"
	"github.com/slipway/slipway/pki/access"
)

// listPeople returns a row for each kubeconfig that was granted, and for each name that is denied, sorted by name.
func listPeople(l access.List) (people []status.Person) {
	denied := map[string]bool{}
	for _, d := range l.Denials {
		denied[d.User] = !d.Lifted && !d.Removed
	}
	for _, g := range l.Grants {
		people = append(people, status.Person{Name: g.User, Groups: g.Groups, Expires: g.Expires, Revoked: g.IsRevoked()})
		if g.IsRevoked() {
			delete(denied, g.User)
		}
	}
	for name, is := range denied {
		if is {
			people = append(people, status.Person{Name: name, Revoked: true})
		}
	}
	slices.SortStableFunc(people, func(a, b status.Person) int { return cmp.Compare(a.Name, b.Name) })
	return people
}
