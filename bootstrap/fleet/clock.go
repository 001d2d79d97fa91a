package fleet

import (
	"slices"
	"time"
)

// MedianSkew returns how far the clocks of the machines are ahead of this process's. One wrong clock among three has no
// effect, and this process's clock breaks a tie. Machines without facts do not count. ok is false if none has facts.
func MedianSkew(machines []*Machine) (skew time.Duration, ok bool) {
	var skews []time.Duration
	for _, m := range machines {
		if !m.Facts.Time.IsZero() {
			skews, ok = append(skews, m.Skew), true
		}
	}
	if len(skews)%2 == 0 {
		skews = append(skews, 0)
	}
	slices.Sort(skews)
	return skews[len(skews)/2], ok
}
