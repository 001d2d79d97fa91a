package facts

import (
	"slices"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/node/inventory"
	"github.com/slipway/slipway/internal/node/nodetest"
)

func TestLayoutFollowsMountOptionsUntilTheNodeIsInstalled(t *testing.T) {
	if nodetest.RanWithOwnMounts(t) {
		return
	}
	m := nodetest.NewWithMounts(t)
	for dir, flag := range map[string]uintptr{"/usr": unix.MS_RDONLY, "/var": unix.MS_NOEXEC} {
		nodetest.Mount(t, m, "", dir)
		if err := unix.Mount("", m.Path(dir), "", unix.MS_REMOUNT|unix.MS_BIND|flag, ""); err != nil {
			t.Fatal(err)
		}
	}
	gather := func(dataDirectory string, entries ...*inventory.Entry) node.Layout {
		l, err := gatherLayout(t.Context(), m, &inventory.Inventory{Entries: entries}, node.FactsRequest{DataDirectory: dataDirectory}, false)
		if err != nil {
			t.Fatal(err)
		}
		return l
	}
	l := gather("")
	if fs := l.FileSystems[layout.Kubelet]; l.Programs() != "/opt/bin" || fs.MountPoint != "/var" || fs.Type != "tmpfs" ||
		!slices.Equal(l.NoExec, []string{layout.Containerd, layout.Kubelet}) || !slices.Equal(l.MissingTools, []string{"nft", "iptables"}) {
		t.Errorf("a new machine: %+v", l)
	}

	nodetest.Write(t, m, "/data/etcd/removed-1/wal", "")
	nodetest.Write(t, m, "/data/kubelet/theirs", "")
	nodetest.Write(t, m, "/etc/fstab", "/dev/sdb /data xfs nofail\n")
	if l = gather("/data"); len(l.NoExec) > 0 || l.MissingDisk != "/data" || !slices.Equal(l.ForeignData, []string{"/data/kubelet"}) {
		t.Errorf("with a data directory: %+v", l)
	}

	l = gather("/data", &inventory.Entry{ID: node.KindBinary.ID(layout.Programs + "/containerd")},
		&inventory.Entry{ID: node.KindMount.ID(layout.Kubelet), Source: "/disk/kubelet", Made: true})
	if l.OptPrograms || len(l.NoExec) > 0 || l.DataDirectory != "/disk" || l.MissingDisk != "/disk" {
		t.Errorf("an installed node: %+v", l)
	}
}
