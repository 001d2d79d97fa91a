package resource_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/base/needtest"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/node/converge"
	"github.com/slipway/slipway/internal/node/files"
	"github.com/slipway/slipway/internal/node/nodetest"
)

// TestDataChangesHands: what root has made becomes the pod's user's before its manifest is there, and again when root makes more.
func TestDataChangesHands(t *testing.T) {
	needtest.Root(t, "give files away")
	m := nodetest.New(t)
	manifest := nodetest.File(layout.Manifests+"/some-program.yaml", "a pod")
	manifest.File.Data = &node.DataDir{Path: layout.EtcdMember, User: 379, Group: 378}
	nodetest.Write(t, m, layout.EtcdMember+"/snap/db", "data")
	if err := os.Symlink("/etc/shadow", m.Path(layout.EtcdMember, "link")); err != nil {
		t.Fatal(err)
	}
	for _, what := range []string{"", "wal"} {
		if what != "" {
			nodetest.Write(t, m, layout.EtcdMember+"/"+what, "more")
			changes, err := converge.Diff(t.Context(), m, nodetest.State(manifest))
			if err != nil || len(changes) != 1 || !strings.Contains(changes[0].Reason, "/var/lib/etcd/member/wal belongs to 0:0, want 379:378") {
				t.Errorf("the difference is not told: %+v, %v", changes, err)
			}
		}
		if err := converge.Converge(t.Context(), m, nodetest.State(manifest)); err != nil {
			t.Fatal(err)
		}
		err := filepath.WalkDir(m.Path(layout.EtcdMember), func(path string, _ os.DirEntry, err error) error {
			if err != nil {
				return err
			}
			info, err := os.Lstat(path)
			if err != nil {
				return err
			}
			if user, group := files.Owner(info); user != 379 || group != 378 {
				t.Errorf("%s belongs to %d:%d", path, user, group)
			}
			return nil
		})
		if err != nil {
			t.Fatal(err)
		}
		if got := nodetest.Read(t, m, manifest.File.Path); got != "a pod" {
			t.Errorf("the manifest is %q", got)
		}
	}
}
