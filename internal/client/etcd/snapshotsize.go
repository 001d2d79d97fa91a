package etcd

import "math"

// defaultQuota is what etcd takes for a quota of 0.
const defaultQuota = 2 << 30

// LargestSnapshot is how many bytes a snapshot can have of a member with that quota. etcd refuses a write that does not fit between its
// database, as large as that was when it last committed, and the quota. What it had taken by then and not committed, and whatever it
// writes to delete and to compact, make the database larger than the quota. A quarter is more than that ever comes to; etcd itself
// reckons with a tenth. A quota of 0 is etcd's default, and a negative one is none.
// https://github.com/etcd-io/etcd/blob/v3.6.0/server/storage/quota.go
func LargestSnapshot(quota int64) int64 {
	if quota < 0 || quota > math.MaxInt64/2 {
		return math.MaxInt64
	}
	if quota == 0 {
		quota = defaultQuota
	}
	return quota + quota/4
}
