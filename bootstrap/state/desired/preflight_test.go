package desired_test

import (
	"errors"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/slipway/slipway/bootstrap/reach/reachtest"
	"github.com/slipway/slipway/bootstrap/state/desired"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/bundle/bundletest"
)

// TestPreflight: what forbids an apply is an error of its machine; what does not is a warning, told once.
func TestPreflight(t *testing.T) {
	via := reachtest.New(t)
	for _, m := range via.Machines {
		m.Facts.Cgroup = 1
	}
	via.Machines[1].Facts.Swap = []string{"/swap"}
	warnings, err := desired.Preflight(via, via.Machines)
	if err != nil {
		t.Fatal(err)
	}
	want := []string{
		"cp-1, lb-1, w-1: cgroup version 1 (boot with systemd.unified_cgroup_hierarchy=1; Kubernetes keeps version 1 alive but no longer improves it)",
		"w-1: swap is on: /swap (apply turns it off and keeps it off over reboots; destroy turns it on again)",
	}
	if diff := cmp.Diff(want, warnings); diff != "" {
		t.Error(diff)
	}

	via.Machines[0].Facts.Systemd, via.Machines[1].Facts.DiskFree["/"] = false, 0
	_, err = desired.Preflight(via, via.Machines)
	if !errors.Is(err, exit.ErrUnfit) || err.Error() != "cp-1: systemd is not in charge of this machine\nw-1: 0 MiB free below /, 512 MiB are needed" {
		t.Errorf("%v", err)
	}
}

// TestNeeds: a bare machine needs its role's blobs, once each; one that was applied has them already.
func TestNeeds(t *testing.T) {
	via := reachtest.New(t)
	want := bundletest.Blob(t, "one").Size + bundletest.Blob(t, "two").Size
	if got := desired.PayloadBytes(via, via.Machines[1]); got != want {
		t.Errorf("a bare machine needs %d, want %d", got, want)
	}
	via.Machines[1].Facts.Cluster = via.Certs.ClusterID()
	if got := desired.PayloadBytes(via, via.Machines[1]); got != 0 {
		t.Errorf("an applied machine needs %d", got)
	}
}
