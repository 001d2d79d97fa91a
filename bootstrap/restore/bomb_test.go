package restore

import (
	"context"
	"testing"

	"github.com/slipway/slipway/bootstrap/reach/reachtest"
	"github.com/slipway/slipway/internal/backup/archive"
	"github.com/slipway/slipway/internal/backup/archive/archivetest"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/client/etcd"
	"github.com/slipway/slipway/internal/config"
)

// TestRestoreRefusesBombs: what an archive unpacks to is bounded by the quota in the cluster's own file.
func TestRestoreRefusesBombs(t *testing.T) {
	via := reachtest.New(t)
	path, _ := reachtest.NewArchive(t, via, func(c *archive.Contents) {
		c.Snapshot = archivetest.Snapshot(make([]byte, 16<<20))
		c.Spec = []byte("component \"etcd\" {\n  flags = { \"quota-backend-bytes\" = \"-1\" }\n}\n" + string(c.Spec))
	})
	via.Cluster.Flags = map[string]map[string]string{"etcd": {"quota-backend-bytes": "8388608"}}
	_, err := newRestore(via, Options{Path: path}).plan(context.Background())
	reachtest.WantErrorContains(t, err, "has 16 MiB", "can have 10 MiB at most")
	if exit.Code(err) != exit.Input || exit.Remedy(err) == "" {
		t.Errorf("%T", err)
	}
}

// TestLargestSnapshot: what an archive declares does not raise it.
func TestLargestSnapshot(t *testing.T) {
	via := reachtest.New(t)
	via.Cluster.Etcd.QuotaBytes = 4 << 30
	if got := maxSnapshotSize(via); got != 5<<30 {
		t.Errorf("%d bytes with a quota of 4 GiB", got)
	}
	via.Cluster.Flags = map[string]map[string]string{"etcd": {"quota-backend-bytes": "34359738368"}}
	if got := maxSnapshotSize(via); got != 40<<30 {
		t.Errorf("%d bytes with a flag of 32 GiB", got)
	}
	via.LocalNode = "cp-1" // which is in no cluster yet
	if got := maxSnapshotSize(via); got != etcd.MaxSnapshotSize(config.MaxEtcdQuota) {
		t.Errorf("%d bytes by what the backup declares", got)
	}
}
