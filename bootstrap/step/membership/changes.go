// Package membership adds control planes to a cluster that serves, and removes nodes that are no longer declared.
package membership

import (
	"slices"

	"github.com/slipway/slipway/bootstrap/etcd/admin"
	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/components"
	"github.com/slipway/slipway/internal/client/etcd"
	"github.com/slipway/slipway/internal/config"
)

// MemberChanges compares etcd's members with the control planes that the file declares, and makes the members match them.
// The control planes that leave are Fleet.Former.
type MemberChanges struct {
	*fleet.Fleet
	Members   []etcd.Member
	Healthy   map[string]bool   // by peer URL: members that answer and vote
	joining   map[string]string // by node name: declared control planes without a vote, and how each joins
	staleData map[string]bool   // by node name: those of joining that still have the data of a removed member
	lostData  []etcd.Member     // members of declared control planes whose data is gone
}

// Joins reports whether m is a declared control plane whose etcd member has no vote yet.
func (c *MemberChanges) Joins(m *fleet.Machine) bool { return c.JoinsNode(m.Node.Name) }

// JoinsNode is Joins by the name of the node.
func (c *MemberChanges) JoinsNode(name string) bool {
	_, yes := c.joining[name]
	return yes
}

// memberOf returns the member at the address of n.
func (c *MemberChanges) memberOf(n config.Node) (etcd.Member, bool) {
	return admin.FindMember(c.Members, n)
}

// dead reports whether the member of a control plane that leaves does not vote. Such a member can only be removed.
func (c *MemberChanges) dead(m *fleet.Machine) bool { return !c.Healthy[components.PeerURL(m.Node)] }

// StillRunning returns the control planes that are no longer declared and still run. The load balancers keep them as backends until
// they are cleaned.
func (c *MemberChanges) StillRunning() (out []config.Node) {
	for _, m := range c.Former {
		if m.Host != nil && m.Facts.Cluster == c.Certs.ClusterID() {
			out = append(out, m.Node)
		}
	}
	return out
}

// formerMachine returns the machine of a node that is no longer declared. A former control plane has one already; its connection is reused.
func (c *MemberChanges) formerMachine(n config.Node) *fleet.Machine {
	for _, m := range c.Former {
		if m.Node.Name == n.Name {
			return m
		}
	}
	return c.NewMachine(n)
}

// needed reports whether any control plane joins or leaves.
func (c *MemberChanges) needed() bool { return len(c.joining)+len(c.lostData)+len(c.Former) > 0 }

// ChangesMembers reports whether etcd's membership itself changes. It does not when a control plane leaves whose member was removed
// before.
func (c *MemberChanges) ChangesMembers() bool {
	known := func(m *fleet.Machine) bool { _, known := c.memberOf(m.Node); return known }
	return c.Members != nil && (len(c.joining)+len(c.lostData) > 0 || slices.ContainsFunc(c.Former, known))
}
