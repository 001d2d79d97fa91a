package statedir

import (
	"cmp"
	"net/netip"
	"slices"

	"github.com/slipway/slipway/pki"
)

// Notice is a stop notice, and the address of the control plane that it is sent to.
type Notice struct {
	pki.StopNotice
	// To is zero in the notice of a restore for machines that it does not know. They ask for it.
	To netip.Addr `json:"to,omitzero"`
}

// IsWithheld reports whether the cluster is a copy, and n is for its original. Such a notice has no MAC, or a reader of
// the copy's record could stop the original.
func (n Notice) IsWithheld() bool { return len(n.MAC) == 0 }

// AddNotices merges more into s.Notices. For each machine, it keeps the latest notice that is sent, and a later one that
// is withheld. The order of the calls does not matter, so old copies of the state change nothing.
func (s *State) AddNotices(more ...Notice) {
	all := slices.Concat(s.Notices, more)
	slices.SortFunc(all, func(a, b Notice) int {
		return cmp.Or(a.To.Compare(b.To), cmp.Compare(a.Cluster, b.Cluster), cmp.Compare(a.Revision, b.Revision))
	})
	s.Notices = nil
	for _, n := range all {
		if !slices.ContainsFunc(s.Notices, n.isCoveredBy) {
			s.Notices = append(slices.DeleteFunc(s.Notices, func(kept Notice) bool { return kept.isCoveredBy(n) }), n)
		}
	}
}

func (n Notice) isCoveredBy(other Notice) bool {
	return n.To == other.To && n.Cluster == other.Cluster && n.Revision <= other.Revision && (n.IsWithheld() || !other.IsWithheld())
}

// ReleaseNotices authenticates the withheld notices with keys, and lets them be sent.
func (s *State) ReleaseNotices(keys *pki.Set) {
	for _, n := range s.Notices {
		if n.IsWithheld() {
			s.AddNotices(Notice{StopNotice: keys.StopNotice(n.Cluster, n.Revision), To: n.To})
		}
	}
}
