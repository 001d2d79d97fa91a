package apply

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/fleet/fleettest"
	"github.com/slipway/slipway/internal/client/host"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/statedir"
)

// TestClaimOwners: without keys, destroy cleans only machines that have the file's names, or whose owner is named.
func TestClaimOwners(t *testing.T) {
	const id, other = "0123456789abcdef0123456789abcdef", "ffffffffffffffffffffffffffffffff"
	own := node.Owner{Cluster: id, ClusterName: "test", Node: "w-1"}
	for name, c := range map[string]struct {
		plane, worker node.Owner
		flag, refusal string
	}{
		"the control plane is clean already": {worker: own},
		"another name":                       {worker: node.Owner{Cluster: id, ClusterName: "prod", Node: "w-1"}, refusal: `cluster "prod"`},
		"another node":                       {worker: node.Owner{Cluster: id, ClusterName: "test", Node: "w-7"}, refusal: "node w-7"},
		"two clusters of one name":           {plane: node.Owner{Cluster: other, ClusterName: "test", Node: "cp-1"}, worker: own, refusal: id},
		"another ID, which is given":         {worker: node.Owner{Cluster: id, ClusterName: "prod", Node: "w-7"}, flag: id},
		"another name, which is given":       {worker: node.Owner{Cluster: id, ClusterName: "prod", Node: "w-1"}, flag: "prod"},
		"another owner is given":             {worker: node.Owner{Cluster: id, ClusterName: "prod", Node: "w-1"}, flag: other, refusal: id},
	} {
		f := fleettest.New(t)
		f.Certs = nil
		for i, o := range []node.Owner{c.plane, c.worker} {
			facts := &f.Machines[i].Facts
			facts.Cluster, facts.ClusterName, facts.Node = o.Cluster, o.ClusterName, o.Node
		}
		clean, err := claimOwners(f, f.Machines, c.flag)
		if (err == nil) != (c.refusal == "") || !strings.Contains(fmt.Sprint(err), c.refusal) {
			t.Errorf("%s: %v", name, err)
		}
		if worker := f.Machines[1]; err == nil && (len(clean) != 3 || worker.FormerClusterID != id || worker.CheckOwner() != nil) {
			t.Errorf("%s: the machine would refuse: %v", name, worker.CheckOwner())
		}
	}
}

// TestCopyDoesNotDestroyItsOriginal covers copies with an ID of their own, and those of an unfinished restore, which have only a mark.
// The original may be a copy itself.
func TestCopyDoesNotDestroyItsOriginal(t *testing.T) {
	for _, c := range []struct {
		suffix string
		ownID  bool
	}{{"", true}, {"-abcd2345", true}, {"", false}} {
		ownID := c.ownID
		f := fleettest.New(t)
		original := statedir.RemovedNode{Node: fleettest.NewNode("cp-9", config.ControlPlane, "10.0.0.19"), Cluster: f.Certs.ClusterID() + c.suffix}
		if err := f.Dir.PutNodes(f.Cluster.Nodes, original); err != nil {
			t.Fatal(err)
		}
		f.Machines[0].Host, f.Machines[0].Facts.Copy = fleettest.Unprivileged{Local: host.NewLocal()}, !ownID
		if ownID {
			if err := f.Certs.SetClusterID(node.NewCopyID(original.Cluster)); err != nil {
				t.Fatal(err)
			}
		}
		if all, err := allMachines(f); err != nil || slices.Contains(fleet.Names(all), "cp-9") {
			t.Errorf("with an ID of its own %t: %v, %v", ownID, fleet.Names(all), err)
		}
	}
}
