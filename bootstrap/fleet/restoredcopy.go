package fleet

import (
	"slices"

	"github.com/slipway/slipway/internal/node"
)

// IsCopy reports whether the cluster is a restored copy whose original may still run. It needs the facts of the control
// planes.
func IsCopy(f *Fleet) bool {
	return !f.ReplacesOriginal && slices.ContainsFunc(f.Machines, func(m *Machine) bool { return m.Facts.Copy })
}

// IsOriginalID reports whether the cluster ID left, which a removed machine has, is that of the cluster from which this
// one was copied. A copy never changes such a machine. OfOriginal needs the facts of the control planes.
func IsOriginalID(f *Fleet, left string) bool {
	id := f.Certs.ClusterID()
	if left == "" || node.OriginalID(left) != node.OriginalID(id) {
		return false
	}
	if node.IsCopyID(id) {
		return left != id // the original may be a copy itself
	}
	return IsCopy(f) // a restore has not reached all former machines
}
