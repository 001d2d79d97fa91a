package clustertest

import (
	"slices"
	"strings"
)

// cluster is one membership of etcd. Its members agree at once: only one that is stopped falls behind.
type cluster struct {
	id      uint64
	members []member
	leader  uint64 // 0 without a quorum
	store   *store
}

type member struct {
	id               uint64
	name, peer       string
	learner, started bool
}

// newCluster founds a cluster with the members of an --initial-cluster flag.
func (w *World) newCluster(token, initial string, s *store) *cluster {
	c := &cluster{id: w.newID(), store: s}
	for entry := range strings.SplitSeq(initial, ",") {
		name, peer, _ := strings.Cut(entry, "=")
		c.members = append(c.members, member{id: w.newID(), name: name, peer: peer})
	}
	w.clusters[token] = c
	return c
}

// find returns the first member that matches, or nil.
func (c *cluster) find(matches func(member) bool) *member {
	if i := slices.IndexFunc(c.members, matches); i >= 0 {
		return &c.members[i]
	}
	return nil
}

func withID(id uint64) func(member) bool { return func(e member) bool { return e.id == id } }

func (m *machine) isPeer(e member) bool { return e.peer == "https://"+m.address+":2380" }

// memberOn returns the member that runs on m, or nil. A member that was removed does not run.
func (w *World) memberOn(m *machine) *member {
	if m == nil || m.data.member == 0 || !m.works("etcd") || m.broken == staleMember || m.data.mark != m.wantedMark() {
		return nil
	}
	return w.clusters[m.data.token].find(withID(m.data.member))
}

// runs reports whether a member of c runs where the others look for it. The only member may run anywhere.
func (w *World) runs(c *cluster, e member) bool {
	return slices.ContainsFunc(w.machines, func(m *machine) bool {
		return w.clusters[m.data.token] == c && m.data.member == e.id && w.memberOn(m) != nil && !m.cutOff &&
			(m.isPeer(e) || len(c.members) == 1)
	})
}

// live returns the cluster that has a quorum, or nil.
func (w *World) live() *cluster {
	if c := w.clusters[w.serving]; c != nil && c.leader != 0 {
		return c
	}
	return nil
}

// votes reports whether m's member is a voter in a cluster with a quorum.
func (w *World) votes(m *machine) bool {
	e := w.memberOn(m)
	return e != nil && !e.learner && w.clusters[m.data.token].leader != 0 && w.runs(w.clusters[m.data.token], *e)
}

func (w *World) servesAPI(m *machine) bool { return m.works("kube-apiserver") && w.votes(m) }

// runEtcd starts members that have no data yet, and elects leaders.
func (w *World) runEtcd() {
	for _, m := range w.machines {
		if m.works("etcd") && m.data.member == 0 && m.data.mark == m.wantedMark() {
			w.bootstrap(m)
		}
	}
	for _, c := range w.clusters {
		var running []uint64
		voters := 0
		for _, e := range c.members {
			if !e.learner {
				voters++
				if w.runs(c, e) {
					running = append(running, e.id)
				}
			}
		}
		if len(running) <= voters/2 {
			c.leader = 0
		} else if !slices.Contains(running, c.leader) {
			c.leader = running[0]
		}
	}
}

// bootstrap starts a member without data by its flags. As in etcd, it founds a cluster or joins one, and cannot take the
// place of a member that has run.
func (w *World) bootstrap(m *machine) {
	flags := m.programs["etcd"].settings
	token, initial := flags["--initial-cluster-token"], flags["--initial-cluster"]
	c := w.clusters[token]
	if flags["--initial-cluster-state"] == "existing" {
		if token, c = w.serving, w.live(); c == nil || len(c.members) != strings.Count(initial, "=") {
			return
		}
	} else if c == nil {
		c = w.newCluster(token, initial, &store{revision: 1})
	}
	if e := c.find(m.isPeer); e != nil && !e.started {
		m.data.token, m.data.member, m.data.store = token, e.id, c.store
	}
}

// replicate gives the members of a cluster with a quorum its latest data.
func (w *World) replicate() {
	for _, m := range w.machines {
		if e, c := w.memberOn(m), w.clusters[m.data.token]; e != nil && c.leader != 0 && w.runs(c, *e) {
			e.name, e.started, m.data.store = m.name, true, c.store
		}
	}
}
