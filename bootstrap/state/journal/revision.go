package journal

import (
	"time"
)

// MinRevisionBump is the least number that a restore or a recovery adds to etcd's last known revision, so that no client has
// seen the new one. A busy cluster makes some hundred revisions a second. Read as microseconds, the number is less than
// a restore takes, so repeated restores do not overtake the clock: see [RevisionBeyond].
const MinRevisionBump = 10_000_000

// RevisionBeyond returns an etcd revision that no client can have seen, given the last known revision reached. It is at
// least now in Unix microseconds, because no cluster makes more than one revision a microsecond.
func RevisionBeyond(reached int64, now time.Time) int64 {
	return max(reached+MinRevisionBump, now.UnixMicro())
}
