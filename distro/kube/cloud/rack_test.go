package cloud

import (
	"encoding/json"
	"maps"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	coordinationv1 "k8s.io/api/coordination/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/kubernetes/fake"
	clienttesting "k8s.io/client-go/testing"
	"k8s.io/client-go/tools/record"

	"github.com/slipway/slipway/distro/kube/bmc"
	"github.com/slipway/slipway/distro/kube/bmc/emulator"
	"github.com/slipway/slipway/distro/kube/lost"
)

// rack has the workers a, b and c, which may be fenced, and a spare machine that is off. Its clock is the test's.
type rack struct {
	*machineLoss
	t        *testing.T
	api      *fake.Clientset
	second   int
	bmcs     map[string]bmc.BMC
	versions map[string]string
	stale    map[string]string // versions as the controller's cache has them, where that hangs
	cut      map[string]bool
	off      sync.Map
	told     sync.Map // machines that the BMC was told to switch
	deaf     bool     // the BMC accepts that, and does nothing
}

func newRack(t *testing.T) *rack {
	r := &rack{t: t, api: fake.NewSimpleClientset(), bmcs: map[string]bmc.BMC{}, versions: map[string]string{}, cut: map[string]bool{}}
	r.off.Store("spare", true)
	server := httptest.NewTLSServer(emulator.BMC{User: "u", Password: "p", Systems: r.systems, Switch: func(id string, on bool) error {
		r.told.Store(id, true)
		r.off.Store(id, !on && !r.deaf)
		return nil
	}}.Handler())
	t.Cleanup(server.Close)
	for _, name := range []string{"a", "b", "c"} {
		r.bmcs[name] = bmc.BMC{Address: server.Listener.Addr().String(), User: "u", Password: "p", Fingerprint: bmc.Fingerprint(server.Certificate()), System: name, Fence: true}
		r.versions[name] = "0"
		r.must(r.api.Tracker().Add(&corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: name}, Status: corev1.NodeStatus{
			NodeInfo: corev1.NodeSystemInfo{SystemUUID: "UUID" + name}, Conditions: []corev1.NodeCondition{{Type: corev1.NodeReady, Status: corev1.ConditionTrue}},
		}}))
	}
	r.api.PrependReactor("get", "leases", func(a clienttesting.Action) (bool, runtime.Object, error) {
		version, ofNode := r.versions[a.(clienttesting.GetAction).GetName()]
		return ofNode, &coordinationv1.Lease{ObjectMeta: metav1.ObjectMeta{ResourceVersion: version}}, nil
	})
	r.elect()
	r.pass(20)
	return r
}

// elect starts a new leader.
func (r *rack) elect() {
	r.machineLoss = &machineLoss{
		client: r.api, events: &record.FakeRecorder{}, heartbeats: heartbeats{}, file: bmcFile{path: filepath.Join(r.t.TempDir(), "bmcs.json")},
		now: func() time.Time { return time.Unix(int64(r.second), 0) },
	}
	r.declare("a", func(*bmc.BMC) {})
}

func (r *rack) must(err error) {
	if r.t.Helper(); err != nil {
		r.t.Fatal(err)
	}
}

func (r *rack) isOff(name string) bool { off, _ := r.off.Load(name); return off == true }

func (r *rack) systems() (all []emulator.System, _ error) {
	for _, name := range []string{"a", "b", "c", "spare"} {
		all = append(all, emulator.System{ID: name, UUID: "uuid-" + name, On: !r.isOff(name)})
	}
	return all, nil
}

func (r *rack) declare(name string, change func(*bmc.BMC)) {
	b := r.bmcs[name]
	change(&b)
	r.bmcs[name] = b
	text, err := json.Marshal(map[string]any{"bmcs": r.bmcs})
	r.must(err)
	r.must(os.WriteFile(r.file.path, text, 0o600))
}

func (r *rack) node(name string) *corev1.Node {
	n, err := r.api.CoreV1().Nodes().Get(r.t.Context(), name, metav1.GetOptions{})
	r.must(err)
	return n
}

func (r *rack) edit(name string, change func(*corev1.Node)) {
	n := r.node(name)
	change(n)
	_, err := r.api.CoreV1().Nodes().Update(r.t.Context(), n, metav1.UpdateOptions{})
	r.must(err)
}

// pass lets seconds pass. A BMC answers within the second in which it is asked.
func (r *rack) pass(seconds int) {
	for range seconds {
		r.second++
		var nodes []*corev1.Node
		for name := range r.versions {
			if r.second%10 == 0 && !r.cut[name] && !r.isOff(name) {
				r.versions[name] = strconv.Itoa(r.second)
			}
			nodes = append(nodes, r.node(name))
		}
		cached := maps.Clone(r.versions)
		maps.Copy(cached, r.stale)
		r.step(r.t.Context(), nodes, cached)
		for _, m := range r.machines {
			if m.pending != nil {
				m.pending <- <-m.pending
			}
		}
	}
}

// has checks which machines were switched and which nodes are out of service, each as "ab".
func (r *rack) has(switched, gone string) {
	r.t.Helper()
	for name := range r.versions {
		if _, told := r.told.Load(name); told != strings.Contains(switched, name) || lost.Is(r.node(name)) != strings.Contains(gone, name) {
			r.t.Fatalf("second %d, %s: switched %v, taints %v, %v", r.second, name, told, r.node(name).Spec.Taints, r.node(name).Status.Conditions)
		}
	}
}

func (r *rack) says(name, words string) {
	r.t.Helper()
	all := r.node(name).Status.Conditions
	if !slices.ContainsFunc(all, func(c corev1.NodeCondition) bool { return strings.Contains(c.Message, words) }) {
		r.t.Errorf("no condition of %s says %q: %v", name, words, all)
	}
}

// ready is the condition of that name.
func ready(n *corev1.Node) *corev1.NodeCondition {
	return &n.Status.Conditions[slices.IndexFunc(n.Status.Conditions, func(c corev1.NodeCondition) bool { return c.Type == corev1.NodeReady })]
}
