package fault

import (
	"testing"
	"time"

	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/node/nodetest"
	"github.com/slipway/slipway/internal/node/pods"
)

// TestKill ends pods' programs of that name, and nobody else's.
func TestKill(t *testing.T) {
	m := nodetest.New(t)
	if _, err := Kill(m, node.KillRequest{Programs: []string{"etcd"}}); err == nil {
		t.Error("nothing ran, and was killed")
	}
	nodetest.StartPod(t, m, "etcd")
	nodetest.StartPod(t, m, "haproxy")
	if k, err := Kill(m, node.KillRequest{Programs: []string{"etcd"}}); err != nil || k.Processes != 1 {
		t.Fatalf("%+v, %v", k, err)
	}
	for deadline := time.Now().Add(10 * time.Second); ; time.Sleep(10 * time.Millisecond) {
		left, err := pods.ProcessesByName(m, []string{"etcd", "haproxy"})
		if err != nil || time.Now().After(deadline) {
			t.Fatalf("%v are left, %v", left, err)
		}
		if len(left) == 1 {
			return
		}
	}
}
