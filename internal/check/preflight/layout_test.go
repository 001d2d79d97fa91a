package preflight

import (
	"net/netip"
	"regexp"
	"testing"

	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/node"
)

func TestLayoutsAndOtherSoftware(t *testing.T) {
	on := func(dir string, fs node.FileSystem) func(*Machine) {
		return func(m *Machine) { m.Facts.Layout.FileSystems = map[string]node.FileSystem{dir: fs} }
	}
	installed := func(m *Machine) { m.Facts.Cluster, m.Facts.Layout.Installed = ours, true }
	kubeadm := func(m *Machine) { m.FromKubeadm = true }
	data := func(m *Machine) { m.Node.DataDirectory = "/data" }
	software := func(name string) func(*Machine) {
		return func(m *Machine) { m.Facts.Software = []node.Software{{Name: name, Remove: "purge it"}} }
	}
	leftover := func(path string) func(*Machine) { return func(m *Machine) { m.Facts.Leftovers = []string{path} } }
	manifest := func(file, pod string) func(*Machine) {
		return func(m *Machine) {
			m.Facts.StaticPods = append(m.Facts.StaticPods, node.StaticPodFile{Path: layout.Manifests + "/" + file, Pod: pod})
		}
	}
	route := func(to, link string) func(*Machine) {
		return func(m *Machine) { m.Facts.Routes = []node.Route{{To: netip.MustParsePrefix(to), Link: link}} }
	}
	noexec := on(layout.Kubelet, node.FileSystem{MountPoint: "/var", NoExec: true})
	readOnly := on(layout.Programs, node.FileSystem{MountPoint: "/usr", ReadOnly: true})
	type steps = []func(*Machine)
	for name, test := range map[string]struct {
		steps steps
		want  string // a pattern for "refused: WHAT: REMEDY" or "warned: …"; "" for no finding
	}{
		"noexec that a mount lifts": {steps{noexec, func(m *Machine) { m.Facts.Layout.NoExec = []string{layout.Kubelet} }}, ""},
		"noexec on the data disk":   {steps{noexec, data}, ""},
		"noexec that came later":    {steps{noexec, installed}, "warned: /var is mounted noexec.*remount,exec /var"},
		"nowhere to put programs":   {steps{readOnly}, "refused: /usr is mounted read-only.*remount,rw /usr"},
		"read-only later":           {steps{readOnly, installed}, "warned: /usr is mounted read-only"},
		"XFS without ftype": {steps{on(layout.Containerd, node.FileSystem{Type: node.XFSWithoutFtype})},
			"refused: .*ftype=0.*overlayfs.*data_directory"},
		"etcd on such an XFS":   {steps{on(layout.Etcd, node.FileSystem{Type: node.XFSWithoutFtype})}, ""},
		"etcd on NFS":           {steps{data, on(layout.Etcd, node.FileSystem{Type: "nfs"})}, "refused: /data/etcd is on nfs"},
		"etcd in memory":        {steps{on(layout.Etcd, node.FileSystem{Type: "tmpfs"})}, "refused: .*a reboot would empty it"},
		"logs in memory":        {steps{on(layout.PodLogs, node.FileSystem{Type: "tmpfs"})}, ""},
		"no inodes":             {steps{on(layout.Home, node.FileSystem{MountPoint: "/var", Inodes: 1000})}, "refused: .*run out of inodes in /var"},
		"few inodes for images": {steps{on(layout.Containerd, node.FileSystem{Inodes: 1000, FreeInodes: 900})}, "refused: 900 inodes"},
		"disk pressure": {steps{func(m *Machine) { m.Facts.DiskTotal = map[string]int64{layout.Containerd: 2000 * mib} }},
			"warned: less than 15% .*imagefs.available"},
		"a new data directory": {steps{installed, data}, `refused: .*cannot change to /data.*data_directory = "/var/lib"`},
		"a dropped data directory": {steps{installed, func(m *Machine) { m.Facts.Layout.DataDirectory = "/data" }},
			`refused: .*data_directory = "/data"`},
		"a data directory in a takeover": {steps{kubeadm, data}, "refused: its data is in /var/lib"},
		"the disk is not mounted":        {steps{data, func(m *Machine) { m.Facts.Layout.MissingDisk = "/data" }}, "refused: .*: mount /data$"},
		"an open data directory": {steps{data, func(m *Machine) { m.Facts.Layout.UnsafePaths = []node.UnsafePath{{Path: "/data"}} }},
			"refused: another user .*chmod go-w /data`$"},
		"the disk of another node": {steps{installed, func(m *Machine) { m.Facts.Layout.ForeignMark = "w-9 of staging" }}, "refused: .*is not its own.*w-9 of staging"},
		"etcd's data is not bound": {steps{installed, func(m *Machine) { m.Facts.Layout.EtcdUnbound = true }}, "refused: .*enable --now kubelet"},
		"full logs":                {steps{func(m *Machine) { m.Facts.DiskFree[layout.PodLogs] = 0 }}, "refused: 0 MiB free"},
		"full logs later":          {steps{installed, func(m *Machine) { m.Facts.DiskFree[layout.PodLogs] = 0 }}, "warned: 0 MiB free"},
		"files of others": {steps{data, func(m *Machine) { m.Facts.Layout.ForeignData = []string{"/data/etcd"} }},
			"refused: /data/etcd holds files"},
		"Docker":                {steps{software(node.Docker), leftover("/run/containerd/containerd.sock")}, "refused: other container software.*Docker.*purge it"},
		"Docker in a takeover":  {steps{software(node.Docker), kubeadm}, ""},
		"CRI-O in a takeover":   {steps{software("CRI-O"), kubeadm}, "refused: .*CRI-O"},
		"an unknown containerd": {steps{leftover("/run/containerd/containerd.sock")}, "refused: another containerd runs"},
		"Podman's network":      {steps{leftover("/etc/cni/net.d/87-podman.conflist")}, "refused: .*Podman can stay"},
		"another cluster":       {steps{leftover("/etc/kubernetes/admin.conf")}, "refused: left by another cluster.*kubeadm reset"},
		"a missing program":     {steps{func(m *Machine) { m.Facts.Missing = []string{"useradd"} }}, "refused: .*dnf install shadow-utils"},
		"a copy of a manifest": {steps{installed, manifest("etcd.yaml", "etcd"), manifest("etcd's copy", "etcd")},
			`refused: .*etcd's copy declares.*mv .* '/etc/kubernetes/manifests/etcd'\\''s copy' /root/`},
		"a renamed manifest":     {steps{installed, manifest("etcd.yaml.off", "etcd")}, "refused: .*etcd.yaml.off"},
		"the owner's static pod": {steps{installed, manifest("mine.yaml", "haproxy"), manifest("notes.txt", "")}, ""},
		"a route among pods":     {steps{route("10.244.7.0/24", "tun0")}, "refused: .*10.244.7.0/24 .tun0. is inside the range of pods"},
		"a route among Services": {steps{route("10.100.0.0/16", "eth1")}, "refused: .*range of services"},
		"a wider route":          {steps{route("10.0.0.0/8", "eth0")}, ""},
		"an earlier bridge":      {steps{route("10.244.7.0/24", "cni0")}, ""},
	} {
		t.Run(name, func(t *testing.T) {
			c := cluster()
			c.Network.Pods, c.Network.Services = netip.MustParsePrefix("10.244.0.0/16"), netip.MustParsePrefix("10.96.0.0/12")
			machines := fit(c)
			for _, step := range test.steps {
				step(&machines[0])
			}
			var got []string
			for _, p := range Check(c, ours, machines) {
				got = append(got, map[bool]string{false: "refused: ", true: "warned: "}[p.Warning]+p.What+": "+p.Remedy)
			}
			if len(got) != min(1, len(test.want)) || len(got) == 1 && !regexp.MustCompile(test.want).MatchString(got[0]) {
				t.Errorf("got %q, want %q", got, test.want)
			}
		})
	}
}
