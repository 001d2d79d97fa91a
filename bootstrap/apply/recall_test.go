package apply

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	corev1 "k8s.io/api/core/v1"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/fleet/fleettest"
	"github.com/slipway/slipway/bootstrap/state/journal"
)

// TestRecall: without a record, the file is checked against the Nodes. No node that it lacks is removed.
func TestRecall(t *testing.T) {
	for name, test := range map[string]struct {
		node    corev1.Node
		refusal string
	}{
		"as declared":  {fleettest.NewAPINode("w-1", "worker", "10.0.0.21"), ""},
		"another role": {fleettest.NewAPINode("w-1", "control-plane", "10.0.0.21"), "Changed role: w-1"},
		"undeclared":   {fleettest.NewAPINode("w-2", "worker", "10.0.0.22"), "Undeclared node: w-2 (10.0.0.22)"},
	} {
		r := fixedMembers(t)
		for _, m := range r.fleet.Machines {
			m.Facts.Cluster, m.Facts.Node = r.fleet.Certs.ClusterID(), m.Node.Name
		}
		fleettest.ServeNodes(t, r.fleet, fleettest.NewAPINode("cp-1", "control-plane", "10.0.0.11"), test.node)
		err := r.recall(t.Context())
		if test.refusal != "" {
			if got := fleettest.Objections(t, err); len(got) != 1 || !strings.HasPrefix(got[0], test.refusal) {
				t.Errorf("%s: %q", name, got)
			}
			continue
		}
		nodes, errNodes := r.fleet.Dir.Nodes()
		if got := fleet.JoinNodeNames(nodes); err != nil || errNodes != nil || got != "cp-1, lb-1, w-1" {
			t.Errorf("%s: %s, %v, %v", name, got, err, errNodes)
		}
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
