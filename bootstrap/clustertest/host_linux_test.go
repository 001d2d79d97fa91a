package clustertest

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/node"
)

// Slipway does not parse the operator's static pods, and does not wait for them as for its own.
func TestStaticPodOfHostBlock(t *testing.T) {
	t.Parallel()
	plain := declare("cp-1")
	withPod := plain
	withPod.extra = `host { files = { "/etc/kubernetes/manifests/kube-vip.yaml" = "not a pod\n" } }`
	Test(t, func(t *testing.T, w *World) {
		plain.create(t, w)
		succeed(t, w, withPod.apply(t, w))
		w.edit("cp-1", func(m *machine) {
			if m.file(node.StaticPodID("kube-vip").Name()) == nil {
				t.Error("the manifest is missing")
			}
		})
		succeed(t, w, plain.apply(t, w))
	})
}

// A setting that refuses new logins reaches one machine, which gets rid of it again.
func TestHostBlockLocksOut(t *testing.T) {
	t.Parallel()
	for name, block := range map[string]string{
		"all machines": "host {",
		"a worker":     `host "one" {` + "\n" + `nodes = { "kubernetes.io/hostname" = "w-1" }`,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			plain := declare("cp-1 w-1 w-2")
			harmful := plain
			harmful.extra = fmt.Sprintf("%s\nfiles = { %q = %q }\n}", block, LockoutFile, "all\n")
			Test(t, func(t *testing.T, w *World) {
				wantFailedTrial(t, w, harmful)
				plain.create(t, w)
				wantFailedTrial(t, w, harmful)
				succeed(t, w, plain.apply(t, w))
				plain.check(t, w)
			})
		})
	}
}

// The removal of a setting is tried like a new one.
func TestRemovedHostSettingLocksOut(t *testing.T) {
	t.Parallel()
	plain := declare("cp-1 w-1 w-2")
	allowed, harmful := plain, plain
	allowed.extra = fmt.Sprintf("host { files = { %q = %q, %q = %q } }", LockoutFile, "all\n", AllowFile, "root\n")
	harmful.extra = fmt.Sprintf("host { files = { %q = %q } }", LockoutFile, "all\n")
	Test(t, func(t *testing.T, w *World) {
		allowed.create(t, w)
		wantFailedTrial(t, w, harmful)
		succeed(t, w, allowed.apply(t, w))
		succeed(t, w, plain.apply(t, w))
		plain.check(t, w)
	})
}

// A setting that only one machine cannot bear is undone there, whether or not that machine gets it first.
func TestHostBlockLocksOneOut(t *testing.T) {
	t.Parallel()
	for victim, other := range map[string]string{"cp-1": "w-1", "w-1": "cp-1"} {
		t.Run(victim, func(t *testing.T) {
			t.Parallel()
			allowed := declare("cp-1 w-1")
			allowed.extra = fmt.Sprintf("host \"one\" {\nnodes = { \"kubernetes.io/hostname\" = %q }\nfiles = { %q = \"root\\n\" }\n}\n", other, AllowFile)
			harmful := allowed
			harmful.extra += fmt.Sprintf(`host { files = { %q = "all\n" } }`, LockoutFile)
			Test(t, func(t *testing.T, w *World) {
				allowed.create(t, w)
				wantFailedTrial(t, w, harmful)
				succeed(t, w, allowed.apply(t, w))
				allowed.check(t, w)
			})
		})
	}
}

// The kubelet counts huge pages when it starts, so they must be gone by then.
func TestHostBlockGivesHugePagesBack(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"cp-1", "w-1"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			plain := declare("cp-1 w-1")
			withPages := plain
			withPages.extra = `host { sysctls = { "vm.nr_hugepages" = 8 } }`
			Test(t, func(t *testing.T, w *World) {
				withPages.create(t, w)
				p := w.Run(withOutage(plain.apply(t, w)), Fault{Step: name + " converge #1", Mode: Pause, Meanwhile: func() {
					w.edit(name, func(m *machine) {
						id := node.KindSysctl.ID("vm.nr_hugepages")
						_, hasPages := m.resources[id]
						restarted := !slices.Contains(m.resources[node.KubeletUnitID].Unit.RestartOn, id)
						if !restarted || hasPages {
							t.Errorf("the kubelet has restarted: %t. The machine still has the pages: %t", restarted, hasPages)
						}
					})
				}})
				if p.Err != nil || !p.Struck {
					t.Errorf("the apply ends with %v after %v", p.Err, p.Steps)
				}
				plain.check(t, w)
			})
		})
	}
}

// A worker that dies in its trial stops the apply, since the setting may be the cause. The next apply goes on without it.
func TestMachineDiesInTheTrialOfAHostBlock(t *testing.T) {
	t.Parallel()
	plain := declare("cp-1 w-1 w-2")
	withFile := plain
	withFile.extra = `host { files = { "/etc/motd" = "hello\n" } }`
	Test(t, func(t *testing.T, w *World) {
		plain.create(t, w)
		err := w.Run(withFile.apply(t, w), Fault{Step: "w-2 converge #1", Mode: Pause, Meanwhile: func() { w.PowerOff("w-2") }}).Err
		if !strings.Contains(exit.Remedy(err), "only run this again") {
			t.Errorf("the apply ends with %v: %s", err, exit.Remedy(err))
		}
		if err := w.Run(withFile.apply(t, w), Fault{}).Err; exit.Code(err) != exit.Skipped {
			t.Errorf("the next apply ends with %v: %s", err, exit.Remedy(err))
		}
		w.PowerOn("w-2")
		succeed(t, w, withFile.apply(t, w))
		withFile.check(t, w)
	})
}

func wantFailedTrial(t *testing.T, w *World, harmful file) {
	t.Helper()
	err := w.Run(harmful.apply(t, w), Fault{}).Err
	if strings.Count(fmt.Sprint(err), "It has its former settings again") != 1 {
		t.Fatalf("the apply ends with %v, want a failed trial on one machine", err)
	}
}
