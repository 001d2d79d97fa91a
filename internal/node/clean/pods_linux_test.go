package clean

import (
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/node/converge/convergetest"
	"github.com/slipway/slipway/internal/node/machine"
	"github.com/slipway/slipway/internal/node/nodetest"
)

const podVolume = layout.Kubelet + "/pods/1/volumes/claim"

// runCluster installs on m, and starts a pod whose claim has a file.
func runCluster(t *testing.T, m machine.Machine) {
	t.Helper()
	nodetest.UnshareNetwork(t)
	convergetest.Converge(t, m, nodetest.State(nodetest.Dir("/var/lib/volumes"), nodetest.Dir(layout.Etcd), nodetest.Dir(layout.Kubelet)))
	nodetest.Write(t, m, layout.EtcdWAL+"/0.wal", "log")
	nodetest.Write(t, m, layout.Containerd+"/layer", "layer")
	nodetest.Write(t, m, "/var/lib/volumes/claim/file", "data")
	nodetest.Mount(t, m, "/var/lib/volumes/claim", podVolume)
}

type warnings []string

func (w *warnings) Emit(e event.Event) {
	if e.Kind == event.Warning {
		*w = append(*w, e.Subject+" "+e.Message)
	}
}

// cleanKeeps cleans m, wants the claim's file and those files to stay, and returns the warnings.
func cleanKeeps(t *testing.T, m machine.Machine, files ...string) string {
	t.Helper()
	var said warnings
	m.Sink = &said
	s := nodetest.State()
	if err := Clean(t.Context(), m, node.CleanRequest{Owner: node.Owner{Cluster: s.Cluster, Node: s.Node}, Purge: true}); err != nil {
		t.Error(err)
	}
	for _, file := range append(files, "/var/lib/volumes/claim/file") {
		if !nodetest.Has(m, file) {
			t.Errorf("%s was deleted", file)
		}
	}
	if nodetest.Has(m, podVolume+"/file") {
		t.Error("the claim is still mounted")
	}
	return strings.Join(said, "\n")
}

func TestCleanWithLinksAndDisks(t *testing.T) {
	if nodetest.RanWithOwnMounts(t) {
		return
	}
	places := []string{layout.Kubelet, layout.Containerd, layout.Etcd}
	for name, prepare := range map[string]func(*testing.T, machine.Machine){
		"plain directories": func(*testing.T, machine.Machine) {},
		"links": func(t *testing.T, m machine.Machine) {
			for _, place := range places {
				nodetest.Link(t, m, "/my data"+place, place)
			}
		},
		"disks": func(t *testing.T, m machine.Machine) {
			for _, place := range append(places, layout.Home) {
				nodetest.Mount(t, m, "", place)
			}
		},
		"links to disks": func(t *testing.T, m machine.Machine) {
			for _, place := range places {
				nodetest.Mount(t, m, "", "/data"+place)
				nodetest.Link(t, m, "/data"+place, place)
			}
		},
		"a parent is a link": func(t *testing.T, m machine.Machine) { nodetest.Link(t, m, "/data/lib", "/var/lib") },
		"a parent is a disk": func(t *testing.T, m machine.Machine) { nodetest.Mount(t, m, "", "/var") },
		"the volumes lie in the kubelet's directory": func(t *testing.T, m machine.Machine) {
			nodetest.Link(t, m, "/data", layout.Kubelet)
			convergetest.Converge(t, m, nodetest.State())
			nodetest.Link(t, m, "/data/more/volumes", "/var/lib/volumes")
		},
	} {
		t.Run(name, func(t *testing.T) {
			m := nodetest.NewWithMounts(t)
			prepare(t, m)
			owners := slices.DeleteFunc(slices.Clone(places), func(place string) bool { return !nodetest.Has(m, place) })
			runCluster(t, m)
			cleanKeeps(t, m, owners...)
			for _, path := range []string{layout.Kubelet + "/pods", layout.Containerd + "/layer", layout.EtcdMember, layout.Home + "/inventory.json"} {
				if nodetest.Has(m, path) {
					t.Errorf("%s is left", path)
				}
			}
		})
	}
}

func TestCleanLeavesMountsOfOthers(t *testing.T) {
	if nodetest.RanWithOwnMounts(t) {
		return
	}
	m := nodetest.NewWithMounts(t)
	runCluster(t, m)
	nodetest.Write(t, m, "/srv/file", "theirs")
	points := []string{"/etc/kubernetes/theirs", "/var/log/pods/a/b", layout.Etcd + "/theirs", layout.Home + "/theirs"}
	for _, point := range points {
		nodetest.Mount(t, m, "/srv", point)
	}
	said := cleanKeeps(t, m, "/srv/file")
	for _, point := range points {
		if !strings.Contains(said, point+" is a mount point") {
			t.Errorf("no warning names %s:\n%s", point, said)
		}
	}
}

func TestCleanLeavesWhatALaterLinkLeadsTo(t *testing.T) {
	if nodetest.RanWithOwnMounts(t) {
		return
	}
	m := nodetest.NewWithMounts(t)
	runCluster(t, m)
	if err := os.Rename(m.Path(layout.Kubelet), m.Path("/data")); err != nil {
		t.Fatal(err)
	}
	nodetest.Link(t, m, "/data", layout.Kubelet)
	nodetest.Write(t, m, "/data/file", "theirs")
	nodetest.Mount(t, m, "", "/data/disk")
	nodetest.Write(t, m, "/data/disk/file", "theirs")
	if said := cleanKeeps(t, m, "/data/file", "/data/disk/file"); !strings.Contains(said, layout.Kubelet+" has become a link") {
		t.Errorf("no warning: %s", said)
	}
}
