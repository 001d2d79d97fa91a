package pki

import (
	"bytes"
	"crypto/sha256"
	"encoding/pem"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/slipway/slipway/internal/config"
)

// TestKeep: a machine's certificate stays if the cluster's CA signed it, it fits the file, and it is not due.
func TestKeep(t *testing.T) {
	plain, named := testCluster(), testCluster()
	named.PKI.ExtraSANs = append(slices.Clone(named.PKI.ExtraSANs), "new.example.com")
	cached := create(t, plain)
	colleague := copyOf(t, cached)
	ensure(t, colleague, named, testNow.Add(time.Hour))
	deployed := onNodes(t, colleague, named)["cp-1"]
	stolen := maps.Clone(deployed)
	for _, end := range []string{".crt", ".key"} {
		stolen["/etc/kubernetes/pki/apiserver"+end] = onNodes(t, colleague, named)["cp-2"]["/etc/kubernetes/pki/apiserver"+end]
	}
	for name, c := range map[string]struct {
		cluster *config.Cluster
		files   map[string][]byte
		now     time.Time
		kept    bool
	}{
		"a colleague has added a name": {named, deployed, testNow.Add(2 * time.Hour), true},
		"the file lacks that name":     {plain, deployed, testNow.Add(2 * time.Hour), false},
		"it is due":                    {named, deployed, testNow.Add(named.PKI.Lifetime - time.Hour), false},
		"another node's":               {named, stolen, testNow.Add(2 * time.Hour), false},
		"another CA's":                 {named, onNodes(t, create(t, named), named)["cp-1"], testNow.Add(2 * time.Hour), false},
	} {
		s := copyOf(t, cached)
		s.AdoptLeaves(c.cluster, c.cluster.Nodes[0], c.files, c.now)
		ensure(t, s, c.cluster, c.now)
		if kept := bytes.Equal(s.NodeLeaves("cp-1")[APIServer].Cert, c.files["/etc/kubernetes/pki/apiserver.crt"]); kept != c.kept {
			t.Errorf("%s: kept is %t", name, kept)
		}
	}
}

// TestClusterIDOutlivesTheCA: the ID is stored, and only a takeover derives it from the CA certificate.
func TestClusterIDOutlivesTheCA(t *testing.T) {
	s := create(t, testCluster())
	id := s.ClusterID()
	block, _ := pem.Decode(s.CA(KubernetesCA).Cert)
	taken := copyOf(t, s)
	if err := taken.SetOrDeriveClusterID(""); err != nil || taken.ClusterID() != fmt.Sprintf("%x", sha256.Sum256(block.Bytes))[:32] {
		t.Errorf("the derived ID is %s, %v", taken.ClusterID(), err)
	}
	s.authorities[KubernetesCA] = create(t, testCluster()).CA(KubernetesCA)
	if s.ClusterID() != id {
		t.Errorf("with a new CA, the ID is %s instead of %s", s.ClusterID(), id)
	}
	for _, bad := range []string{"../../etc", ""} {
		if err := s.SetClusterID(bad); err == nil {
			t.Errorf("%q is accepted as an ID", bad)
		}
	}
}

func TestSealedLeaves(t *testing.T) {
	c := testCluster()
	applier := create(t, c)
	planner := copyOf(t, applier)
	ensure(t, planner, c, testNow.Add(c.PKI.Lifetime-time.Hour))
	sealed, err := planner.SealLeaves([]string{"cp-1"})
	if err != nil {
		t.Fatal(err)
	}
	if err := create(t, c).OpenLeaves(sealed); err == nil {
		t.Error("another cluster opens them")
	}
	if err := applier.OpenLeaves(sealed); err != nil {
		t.Fatal(err)
	}
	for name, want := range planner.NodeLeaves("cp-1") {
		if diff := cmp.Diff(want.Cert, applier.NodeLeaves("cp-1")[name].Cert); diff != "" {
			t.Errorf("%s differs", name)
		}
	}
}

// TestEnsureClients: an old state directory can still log in, and gets nothing else.
func TestEnsureClients(t *testing.T) {
	c := testCluster()
	s := create(t, c)
	before, later := s.Files(), testNow.Add(c.PKI.Lifetime+time.Hour)
	if err := s.EnsureClients(c, c.Nodes[:1], later); err != nil {
		t.Fatal(err)
	}
	var changed []string
	for name, text := range s.Files() {
		if strings.HasSuffix(name, ".crt") && !bytes.Equal(before[name], text) {
			changed = append(changed, name)
		}
	}
	slices.Sort(changed)
	if diff := cmp.Diff([]string{"nodes/cp-1/etcd/healthcheck-client.crt", "pki/super-admin.crt"}, changed); diff != "" {
		t.Error(diff)
	}
}
