// Package membership adds control planes to a cluster that serves, and removes nodes that are no longer declared.
package membership

import (
	"maps"
	"slices"

	"github.com/slipway/slipway/bootstrap/etcd/quorum"
	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/components"
	"github.com/slipway/slipway/internal/client/etcd"
	"github.com/slipway/slipway/internal/config"
)

// Changes holds the difference between etcd's members and the declared control planes, and provides the steps that
// remove it. [fleet.Fleet.Former] has the control planes that leave.
type Changes struct {
	fleet     *fleet.Fleet
	Entries   Entries           // the settings with which each member first started
	Members   []etcd.Member     // nil if no member votes
	Healthy   map[string]bool   // by peer URL: members that answer and vote
	joining   map[string]string // by node name: declared control planes without a vote, and how each joins
	staleData map[string]bool   // by node name: those of joining that still have the data of a removed member
	lostData  []etcd.Member     // members of declared control planes whose data is gone
	moved     []etcd.Member     // members whose control planes have new addresses, with their former URLs
	rebuild   *rebuild          // nil unless most members have moved
	// Deferred is set if members must change, but none votes. It holds the reason. [Changes.AfterOutageStep] makes the
	// changes, and clears it.
	Deferred error
}

// NoChanges returns Changes for a command that leaves etcd's members as they are.
func NoChanges(f *fleet.Fleet, entries Entries) *Changes { return &Changes{fleet: f, Entries: entries} }

// Joining returns the names of the declared control planes whose etcd members have no vote yet.
func (c *Changes) Joining() []string { return slices.Sorted(maps.Keys(c.joining)) }

// Joins reports whether m is a declared control plane whose etcd member has no vote yet.
func (c *Changes) Joins(m *fleet.Machine) bool { return c.joining[m.Node.Name] != "" }

// memberOf returns the member at the address of n.
func (c *Changes) memberOf(n config.Node) (etcd.Member, bool) {
	return quorum.FindMember(c.Members, n)
}

// dead reports whether the member of a control plane that leaves does not vote. Such a member can only be removed.
func (c *Changes) dead(m *fleet.Machine) bool { return !c.Healthy[components.PeerURL(m.Node)] }

// StillRunning returns the control planes that are no longer declared and still run. The load balancers keep them as
// backends until they are cleaned.
func (c *Changes) StillRunning() (out []config.Node) {
	for _, m := range c.fleet.Former {
		if m.Host != nil && m.Facts.Cluster == c.fleet.Certs.ClusterID() {
			out = append(out, m.Node)
		}
	}
	return out
}

// formerMachine returns the machine of a node that is no longer declared. A former control plane has one already; its
// connection is reused.
func (c *Changes) formerMachine(n config.Node) *fleet.Machine {
	for _, m := range c.fleet.Former {
		if m.Node.Name == n.Name {
			return m
		}
	}
	return c.fleet.NewMachine(n)
}

// needed reports whether any control plane joins or leaves.
func (c *Changes) needed() bool { return len(c.joining)+len(c.lostData)+len(c.fleet.Former) > 0 }

// ChangesMembers reports whether etcd's membership itself changes. It does not when a control plane leaves whose member
// was removed before.
func (c *Changes) ChangesMembers() bool {
	known := func(m *fleet.Machine) bool { _, known := c.memberOf(m.Node); return known }
	return c.Members != nil &&
		(len(c.joining)+len(c.lostData)+len(c.moved) > 0 || slices.ContainsFunc(c.fleet.Former, known))
}
