package membership

import (
	"testing"

	"k8s.io/client-go/kubernetes/fake"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/fleet/fleettest"
	"github.com/slipway/slipway/bootstrap/state/keys"
	"github.com/slipway/slipway/internal/client/kube"
	"github.com/slipway/slipway/internal/config"
)

func TestRemovalOrder(t *testing.T) {
	worker := &fleet.Machine{Node: fleettest.NewNode("w-1", config.Worker, "10.0.0.21")}
	alive, dead, left := fleettest.NewControlPlane(1), fleettest.NewControlPlane(2), fleettest.NewControlPlane(3)
	dead.Host, left.FormerClusterID = nil, "a cluster"
	others, planes := removalOrder([]*fleet.Machine{alive, worker, left, dead})
	if len(others) != 2 || others[0] != worker || others[1] != left || len(planes) != 2 || planes[0] != dead || planes[1] != alive {
		t.Errorf("%v, %v", others, planes)
	}
}

func TestRemovedWorkerIsRecorded(t *testing.T) {
	f := fleettest.New(t)
	client := fake.NewClientset()
	worker := f.NewMachine(fleettest.NewNode("w-9", config.Worker, "10.0.0.29"))
	if err := recordLeaving(t.Context(), f, &kube.Client{Typed: client}, []*fleet.Machine{worker}); err != nil {
		t.Fatal(err)
	}
	err := keys.NewReuseGuard(f.Cluster, nil, keys.NodeNames(worker.Node), nil).Check(t.Context(), client)
	fleettest.WantErrorContains(t, err, "client certificate for w-9", "serving certificate for w-9 and 10.0.0.29")
}
