package facts

import (
	"errors"
	"os"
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
		l, err := gatherLayout(t.Context(), m, &inventory.Inventory{DataMark: "this node's", Entries: entries}, node.FactsRequest{DataDirectory: dataDirectory}, false)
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

	nodetest.Write(t, m, "/disk/etcd/member/wal", "")
	nodetest.Write(t, m, "/disk/kubelet/theirs", "")
	begun := []*inventory.Entry{
		{ID: node.KindBinary.ID(layout.Programs + "/containerd")},
		{ID: node.KindMount.ID(layout.Kubelet), Source: "/disk/kubelet"},
		{ID: node.KindMount.ID(layout.Etcd), Source: "/disk/etcd", Made: true},
	}
	if l = gather("/disk", begun...); l.MissingDisk != "/disk" || l.EtcdUnbound || !slices.Equal(l.ForeignData, []string{"/disk/kubelet"}) {
		t.Errorf("the owner's directories: %+v", l)
	}
	nodetest.Write(t, m, layout.DataMark("/disk/etcd"), "another node's\n")
	if l = gather("/disk", begun...); l.MissingDisk != "/disk" || l.EtcdUnbound || l.ForeignMark != "another node's" {
		t.Errorf("the disk of another node: %+v", l)
	}
	nodetest.Write(t, m, layout.DataMark("/disk/etcd"), "this node's\n")
	if l = gather("/disk", begun...); l.MissingDisk != "" || !l.EtcdUnbound || len(l.UnsafePaths) > 0 {
		t.Errorf("etcd's data is not bound: %+v", l)
	}

	nodetest.Link(t, m, "/disk", "/open/link")
	nodetest.Link(t, m, "/open/link", "/via")
	nodetest.Link(t, m, "/home", "/linked/kubelet")
	nodetest.Write(t, m, "/owned/kubelet/x", "")
	if err := errors.Join(os.Chmod(m.Path("/open"), 0o777), os.Chown(m.Path("/owned/kubelet"), 1000, 1000)); err != nil {
		t.Fatal(err)
	}
	for dir, want := range map[string]node.UnsafePath{
		"/open/new": {Path: "/open"}, "/via": {Path: "/open"}, "/owned": {Path: "/owned/kubelet"},
		"/linked": {Path: "/linked/kubelet", NoDirectory: true},
	} {
		if got := gather(dir).UnsafePaths; !slices.Equal(got, []node.UnsafePath{want}) {
			t.Errorf("%s: got %v, want %v", dir, got, want)
		}
	}
}
