package join

import (
	"testing"

	"github.com/slipway/slipway/bootstrap/fleet/fleettest"
	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/client/host"
)

// TestAMemberWithoutItsLogDoesNotJoinAgain: the machine would vote as that member, without what it has acknowledged.
func TestAMemberWithoutItsLogDoesNotJoinAgain(t *testing.T) {
	lab := fleettest.NewEtcdLab(t, 0)
	f := lab.LocalFleet()
	f.Certs = lab.Certs
	m := f.NewMachine(lab.Cluster.Nodes[0])
	disk := fleettest.DirHost{Unprivileged: fleettest.Unprivileged{Local: host.NewLocal()}, Root: t.TempDir()}
	disk.Write(t, map[string]string{layout.EtcdWAL + "/0.tmp": ""})
	m.Host = disk
	err := startMember(t.Context(), f, m)
	if err == nil {
		t.Fatal("it joins")
	}
	fleettest.WantErrorContains(t, err, "its etcd member has run before")
}
