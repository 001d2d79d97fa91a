package apply

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/fleet/fleettest"
	"github.com/slipway/slipway/bootstrap/state/journal"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/plan"
)

// TestRecall: a state directory made anew learns from the cluster which nodes there are.
func TestRecall(t *testing.T) {
	r := newApply(t)
	r.fleet.Cluster.SSH = config.SSH{User: "debian", Port: 2222}
	if unknown, err := r.recall(t.Context()); err != nil || unknown {
		t.Fatalf("unknown: %t, %v", unknown, err)
	}
	if nodes, err := r.fleet.Dir.Nodes(); nodes != nil || err != nil {
		t.Fatalf("of bare machines: %v, %v", nodes, err)
	}
	for _, m := range []*fleet.Machine{r.fleet.Machines[0], r.fleet.Machines[2]} { // a balancer has no Node
		m.Facts.Cluster, m.Facts.Node = r.fleet.Certs.ClusterID(), m.Node.Name
	}
	fleettest.ServeNodes(t, r.fleet, fleettest.NewAPINode("cp-1", "control-plane", "10.0.0.11"), fleettest.NewAPINode("w-1", "worker", "10.0.0.21"), fleettest.NewAPINode("w-2", "worker", "10.0.0.22"))
	if unknown, err := r.recall(t.Context()); err != nil || unknown {
		t.Fatalf("unknown: %t, %v", unknown, err)
	}
	p := &plan.Plan{}
	if err := r.removal.FindGone(t.Context(), p); err != nil || len(p.Nodes) != 1 || p.Nodes[0].Name != "w-2" || p.Nodes[0].Address != "10.0.0.22" || !p.Nodes[0].Removed {
		t.Errorf("%+v, %v", p.Nodes, err)
	}
	if gone := r.removal.Gone[0].Node; gone.Role != config.Worker || gone.SSH.User != "debian" || gone.SSH.Port != 2222 {
		t.Errorf("%+v", gone)
	}
	nodes, err := r.fleet.Dir.Nodes()
	if err != nil || fleet.JoinNodeNames(nodes) != "cp-1, lb-1, w-1, w-2" {
		t.Errorf("%s, %v", fleet.JoinNodeNames(nodes), err)
	}
}

// TestRecallGuards: what is recalled is guarded at once, for the guards knew nothing before.
func TestRecallGuards(t *testing.T) {
	r := newApply(t)
	r.fleet.Machines[0].Facts.Cluster = r.fleet.Certs.ClusterID()
	fleettest.ServeNodes(t, r.fleet, fleettest.NewAPINode("cp-1", "control-plane", "10.0.0.11"), fleettest.NewAPINode("cp-2", "control-plane", "10.0.0.12"), fleettest.NewAPINode("w-9", "worker", "10.0.0.21"))
	_, err := r.recall(t.Context())
	got := fleettest.Objections(t, err)
	if len(got) != 1 || !strings.HasPrefix(got[0], "Changed name: The machine at 10.0.0.21 was applied as w-9") {
		t.Errorf("%q", got)
	}
}

// TestRecallWithoutAPI: what cannot be known yet must not be written down as nothing, and is known later.
func TestRecallWithoutAPI(t *testing.T) {
	r, seen := newApply(t), &fleettest.Log{}
	r.fleet.Sink = seen
	r.fleet.Machines[0].Facts.Cluster = r.fleet.Certs.ClusterID()
	r.fleet.Machines[0].Host = fleettest.RedirectHost{To: "127.0.0.1:1"}
	unknown, err := r.recall(t.Context())
	if err != nil || !unknown {
		t.Fatalf("unknown: %t, %v", unknown, err)
	}
	r.removal.AppliedUnknown = unknown
	if err := r.removal.SaveApplied(r.rollout().Applied()); err != nil {
		t.Fatal(err)
	}
	if nodes, err := r.fleet.Dir.Nodes(); nodes != nil || err != nil {
		t.Errorf("%v, %v", nodes, err)
	}
	r.fleet.Machines[0].Kube = nil
	fleettest.ServeNodes(t, r.fleet, fleettest.NewAPINode("cp-1", "control-plane", "10.0.0.11"), fleettest.NewAPINode("w-2", "worker", "10.0.0.22"))
	if err := r.recallLate(t.Context()); err != nil {
		t.Fatal(err)
	}
	nodes, err := r.fleet.Dir.Nodes()
	if err != nil || fleet.JoinNodeNames(nodes) != "cp-1, lb-1, w-1, w-2" || len(r.removal.Gone) > 0 {
		t.Errorf("%s, %d to go, %v", fleet.JoinNodeNames(nodes), len(r.removal.Gone), err)
	}
	last := seen.Events[len(seen.Events)-1]
	if last.Node != "w-2" || !strings.Contains(last.Message, "the next apply removes it") {
		t.Errorf("%+v", last)
	}
}

// TestManifested reads the manifests that the components package makes.
func TestManifested(t *testing.T) {
	golden, err := os.ReadFile(filepath.Join("..", "..", "components", "testdata", "vip", "cp-1.txt"))
	if err != nil {
		t.Fatal(err)
	}
	files := map[string][]byte{}
	for _, path := range []string{fleet.APIServerManifest, fleet.ControllerManifest} {
		_, after, found := strings.Cut(string(golden), "== file "+path+" 0600\n")
		if !found {
			t.Fatalf("no %s", path)
		}
		text, _, _ := strings.Cut(after, "\n== ")
		files[path] = []byte(text)
	}
	got, err := appliedFromManifests(files)
	if err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(journal.Applied{Kubernetes: "1", Pods: "10.244.0.0/16", Services: "10.96.0.0/16", DNS: "cluster.local"}, got); diff != "" {
		t.Error(diff)
	}
	files[fleet.APIServerManifest] = []byte(strings.ReplaceAll(string(files[fleet.APIServerManifest]), "--service-cluster-ip-range", "--another"))
	if _, err := appliedFromManifests(files); err == nil {
		t.Error("without the range of services")
	}
	delete(files, fleet.ControllerManifest)
	if _, err := appliedFromManifests(files); err == nil || err.Error() != fleet.ControllerManifest+" is not there" {
		t.Errorf("%v", err)
	}
}

func TestRecallReservation(t *testing.T) {
	m := &fleet.Machine{Node: config.Node{Role: config.ControlPlane}}
	m.Facts.CPUs, m.Facts.MemoryBytes = 2, 4<<30
	for text, want := range map[string]bool{
		"systemReserved: {cpu: 70m, memory: 256Mi}": true,
		"systemReserved: {memory: 256Mi}":           false,
		"maxPods: 110":                              false,
	} {
		if got := hasDefaultReservation(config.Kubelet{}, m, []byte(text)); got != want {
			t.Errorf("%s: got %t", text, got)
		}
	}
}
