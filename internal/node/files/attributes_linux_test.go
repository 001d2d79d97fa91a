package files

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/base/needtest"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/node/nodetest"
)

// TestDataStaysInPlace: the data's user can rename what is in its directory, and put links there. Root gives nothing away through them.
func TestDataStaysInPlace(t *testing.T) {
	needtest.Root(t, "give files away")
	m := nodetest.New(t)
	nodetest.Write(t, m, "/etc/precious/snap/db", "root's")
	nodetest.Write(t, m, layout.EtcdMember+"/snap/db", "data")
	d := &node.DataDir{Path: layout.EtcdMember, User: 379, Group: 378}
	swapped := false
	err := walkOthers(m, d, func(root *os.Root, name string, user, group int) error {
		if filepath.Base(name) != "db" {
			return nil
		}
		swapped = true
		snap := m.Path(layout.EtcdMember, "snap")
		if err := errors.Join(os.Rename(snap, snap+"-was"), os.Symlink(m.Path("/etc/precious/snap"), snap)); err != nil {
			t.Fatal(err)
		}
		return root.Lchown(name, d.User, d.Group)
	})
	if err == nil || !swapped {
		t.Errorf("a folder became a link, and nobody saw it: %v", err)
	}
	nodetest.CheckOwner(t, m, "/etc/precious/snap/db", 0)
}
