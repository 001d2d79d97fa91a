package fleet

import (
	"slices"

	"github.com/slipway/slipway/internal/node"
)

// IsCopy reports whether the cluster was restored, and its original may still run. It needs the facts of the control planes.
func IsCopy(f *Fleet) bool {
	return !f.ReplacesOriginal && slices.ContainsFunc(f.Machines, func(m *Machine) bool { return m.Facts.Copy })
}

// OfOriginal reports whether a machine that has left the cluster with that ID belongs to the original of this copy.
// A copy never changes such a machine. It needs the facts of the control planes.
func OfOriginal(f *Fleet, left string) bool {
	id := f.Certs.ClusterID()
	if left == "" || node.OriginalID(left) != node.OriginalID(id) {
		return false
	}
	if node.IsCopyID(id) {
		return left != id // the original may be a copy itself
	}
	return IsCopy(f) // a restore has not reached all former machines, or an earlier release has made this copy
}
