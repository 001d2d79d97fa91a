package config

import (
	"strconv"

	"github.com/slipway/slipway/internal/config/hclfile"
)

// Etcd is the etcd block.
type Etcd struct {
	QuotaBytes    int64 // size of the database at which it takes no more writes; 0: etcd's default
	AllowSlowDisk bool  // make control planes of machines whose disk is too slow for etcd
}

// The least is etcd's own default, the most what etcd suggests, and warns above.
// https://etcd.io/docs/v3.6/op-guide/maintenance/#space-quota
const (
	minQuotaGiB = 2
	maxQuotaGiB = 8
)

// etcd
const defaultQuotaGiB = 8

// MaxEtcdQuota is the largest quota, in bytes, that quota_gib gives.
const MaxEtcdQuota = maxQuotaGiB << 30

// EtcdQuota is the quota, in bytes, that etcd is started with: that of a flag, where the file sets one, goes before quota_gib. As with
// etcd, 0 is its default and a negative one none.
func (c *Cluster) EtcdQuota() int64 {
	if quota, err := strconv.ParseInt(c.Flags["etcd"]["quota-backend-bytes"], 0, 64); err == nil {
		return quota
	}
	return c.Etcd.QuotaBytes
}

func readEtcd(s hclfile.Section) Etcd {
	quota, ok := s.Int("quota_gib", minQuotaGiB, maxQuotaGiB, "etcd's quota in GiB")
	if !ok {
		quota = defaultQuotaGiB
	}
	slow, _ := s.Bool("allow_slow_disk")
	return Etcd{QuotaBytes: int64(quota) << 30, AllowSlowDisk: slow}
}

func (w writer) etcd(e Etcd) {
	w.settings("etcd", func(b writer) {
		b.number("quota_gib", int(e.QuotaBytes>>30))
		b.boolean("allow_slow_disk", e.AllowSlowDisk)
	})
}
