package etcd

import "math"

// defaultQuota is the quota in bytes that etcd uses if it is given 0.
const defaultQuota = 2 << 30

// MaxSnapshotSize returns an upper bound, in bytes, for a snapshot of a member with the given quota. A quota of 0 means
// etcd's default, and a negative one means no limit.
//
// The bound is the quota plus a quarter. Uncommitted writes, deletions and compactions make a database exceed its
// quota; etcd itself allows a tenth for that.
// https://github.com/etcd-io/etcd/blob/v3.6.0/server/storage/quota.go
func MaxSnapshotSize(quota int64) int64 {
	if quota < 0 || quota > math.MaxInt64/2 {
		return math.MaxInt64
	}
	if quota == 0 {
		quota = defaultQuota
	}
	return quota + quota/4
}
