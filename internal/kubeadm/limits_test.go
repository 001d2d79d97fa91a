package kubeadm

import (
	"fmt"
	"strings"
	"testing"
)

func TestLimitsAreKept(t *testing.T) {
	findings := foundWith(t, map[string]disk{"w-1": {
		"/usr/lib/systemd/system/containerd.service":                "LimitNOFILE=infinity\nLimitMEMLOCK=64M\nTasksMax=infinity",
		"/usr/lib/systemd/system/kubelet.service.d/10-kubeadm.conf": "TasksMax=4096",
	}}).Convert("").Findings
	if lost := losses(findings); len(lost) > 0 {
		t.Errorf("lost %q, want nothing", lost)
	}
	for _, want := range []string{"containerd keeps LimitNOFILE=infinity", "containerd keeps LimitMEMLOCK=64M", "kubelet keeps TasksMax=4096"} {
		if !strings.Contains(fmt.Sprint(findings), "w-1: "+want) {
			t.Errorf("got %v, want %q among them", findings, want)
		}
	}
}
