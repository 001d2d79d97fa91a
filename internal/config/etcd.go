package config

import (
	"strconv"

	"github.com/slipway/slipway/internal/config/hclfile"
)

// Etcd is the etcd block: the settings of the cluster's etcd members.
type Etcd struct {
	QuotaBytes    int64 // database size at which etcd rejects writes; 0 for etcd's default
	AllowSlowDisk bool  // accept control planes whose disk is too slow for etcd
}

// The minimum is etcd's own default. The maximum is the largest quota that etcd recommends.
// https://etcd.io/docs/v3.6/op-guide/maintenance/#space-quota
const (
	minQuotaGiB = 2
	maxQuotaGiB = 8
)

// defaultQuotaGiB is the default of quota_gib.
const defaultQuotaGiB = 8

// MaxEtcdQuota is the largest etcd database quota that quota_gib can set, in bytes.
const MaxEtcdQuota = maxQuotaGiB << 30

// EtcdQuota returns the database quota that etcd is started with, in bytes. The flag quota-backend-bytes overrides
// quota_gib. As in etcd, 0 selects etcd's default and a negative value disables the quota.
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
