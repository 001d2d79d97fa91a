package install

import (
	"testing"

	"github.com/slipway/slipway/internal/node"
)

func TestDisturbing(t *testing.T) {
	for id, want := range map[string]bool{
		"file /etc/kubernetes/manifests/etcd.yaml": true, "unit kubelet.service": true, "unit slipway-backup.timer": false, "file /etc/sysctl.d/1.conf": false, "image a": false,
	} {
		if got := Disturbing([]node.Change{{ID: node.ResourceID(id), Action: node.Restart}}); got != want {
			t.Errorf("%s: %t", id, got)
		}
	}
}

func TestStartsContainerd(t *testing.T) {
	for action, want := range map[node.Action]bool{node.Create: true, node.Start: true, node.Restart: false} {
		changes := []node.Change{{ID: "image a", Action: node.Create}, {ID: "unit containerd.service", Action: action}}
		if got := startsContainerd(changes); got != want {
			t.Errorf("%v: %t, want %t", action, got, want)
		}
	}
	if startsContainerd([]node.Change{{ID: "unit kubelet.service", Action: node.Start}}) {
		t.Error("the kubelet's unit was taken for containerd's")
	}
}
