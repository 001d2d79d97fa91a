package fleet

import (
	"slices"

	"github.com/slipway/slipway/internal/config"
)

// WithRole returns the machines in f.Machines that have one of the roles, except for skipped ones.
func (f *Fleet) WithRole(roles ...config.Role) []*Machine {
	var out []*Machine
	for _, m := range f.Machines {
		for _, role := range roles {
			if m.Node.Role == role && !m.Skipped() {
				out = append(out, m)
			}
		}
	}
	return out
}

// ControlPlanes returns the control planes in f.Machines, except for skipped ones.
func (f *Fleet) ControlPlanes() []*Machine { return f.WithRole(config.ControlPlane) }

// AllControlPlanes returns [Fleet.ControlPlanes] followed by f.Former.
func (f *Fleet) AllControlPlanes() []*Machine { return slices.Concat(f.ControlPlanes(), f.Former) }

// Declares reports whether f.Cluster has a node with that name.
func (f *Fleet) Declares(name string) bool {
	return slices.ContainsFunc(f.Cluster.Nodes, func(n config.Node) bool { return n.Name == name })
}

// Names returns the node names of machines, in the same order.
func Names(machines []*Machine) (out []string) {
	for _, m := range machines {
		out = append(out, m.Node.Name)
	}
	return out
}

// WithChanges returns the machines for which the last [Machine.Diff] has found changes.
func WithChanges(machines []*Machine) []*Machine {
	var out []*Machine
	for _, m := range machines {
		if len(m.Changes) > 0 {
			out = append(out, m)
		}
	}
	return out
}

// connectedControlPlanes returns those of [Fleet.ControlPlanes] that have a connection.
func (f *Fleet) connectedControlPlanes() []*Machine {
	return slices.DeleteFunc(f.ControlPlanes(), func(m *Machine) bool { return m.Host == nil })
}

// Observed returns the machine of the named node, or nil if it is not declared or its facts were not gathered.
func (f *Fleet) Observed(name string) *Machine {
	for _, m := range f.Machines {
		if m.Node.Name == name && m.Agent != nil && m.Facts.Hostname != "" {
			return m
		}
	}
	return nil
}
