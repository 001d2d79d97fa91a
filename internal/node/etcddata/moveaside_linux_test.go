package etcddata

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/node/nodetest"
)

func TestMoveMemberAside(t *testing.T) {
	m := nodetest.New(t)
	nodetest.Write(t, m, layout.EtcdWAL+"/0.wal", "log")
	to, err := MoveMemberAside(t.Context(), m)
	if err != nil || !strings.HasPrefix(to, m.Path(layout.Etcd, AsidePrefix)) || nodetest.Has(m, layout.EtcdMember) {
		t.Fatalf("moved to %q: %v", to, err)
	}
	if log, err := os.ReadFile(filepath.Join(to, "wal", "0.wal")); string(log) != "log" {
		t.Errorf("the moved log holds %q: %v", log, err)
	}
	if to, err := MoveMemberAside(t.Context(), m); to != "" || err != nil {
		t.Errorf("without data: moved to %q: %v", to, err)
	}
}
