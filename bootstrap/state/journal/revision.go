package journal

import (
	"time"
)

// LeastBump is by how much a restored cluster's revision is ahead of the last one that is known, so that it is later than any that a client
// can have seen. A busy cluster makes some hundred revisions a second. As microseconds it is less than a restore takes: restores in a row
// must not run ahead of the clock, by which the next one goes if nothing else is left.
const LeastBump = 10_000_000

// RevisionBeyond is a revision later than any that a client can have seen of a cluster that is known to have reached one. Faster than a revision in
// a microsecond no cluster makes them.
func RevisionBeyond(reached int64, now time.Time) int64 {
	return max(reached+LeastBump, now.UnixMicro())
}
