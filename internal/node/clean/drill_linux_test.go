package clean

import (
	"os"
	"strings"
	"testing"

	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/node/converge/convergetest"
	"github.com/slipway/slipway/internal/node/nodetest"
)

// TestCleanEmpties: a machine that leaves its cluster while it is filled keeps nothing of the drill.
func TestCleanEmpties(t *testing.T) {
	nodetest.UnshareNetwork(t)
	said := nodetest.FakeSystemd(t)
	m := nodetest.New(t)
	if err := os.MkdirAll(m.Path("/sys"), 0o700); err != nil {
		t.Fatal(err)
	}
	convergetest.Converge(t, m, nodetest.State(nodetest.Dir("/var/lib/etcd")))
	const atBoot = "/etc/tmpfiles.d/slipway-drill-ballast.conf"
	nodetest.Write(t, m, node.BallastFile, "heavy")
	nodetest.Write(t, m, atBoot, "r! "+node.BallastFile+"\n")
	if err := Clean(t.Context(), m, node.CleanRequest{Owner: node.Owner{Cluster: "one", Node: "cp-1"}}); err != nil {
		t.Fatal(err)
	}
	for _, path := range []string{node.BallastFile, atBoot} {
		if _, err := os.Lstat(m.Path(path)); !os.IsNotExist(err) {
			t.Errorf("%s is left: %v", path, err)
		}
	}
	if !strings.Contains(said(), "systemctl stop slipway-drill-mend") {
		t.Errorf("the timer runs on: %s", said())
	}
}
