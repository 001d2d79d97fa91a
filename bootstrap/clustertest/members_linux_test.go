package clustertest

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/slipway/slipway/bootstrap/apply"
	"github.com/slipway/slipway/bootstrap/etcd/admin"
	"github.com/slipway/slipway/bootstrap/reach"
	"github.com/slipway/slipway/internal/bundle/bundletest"
	"github.com/slipway/slipway/internal/config/kubeversion"
	"github.com/slipway/slipway/internal/node"
)

func declare(nodes string) file { return file{version: kubeversion.Default(), nodes: nodes} }

func TestCreate(t *testing.T) {
	t.Parallel()
	f := declare("cp-1 cp-2 cp-3 w-1")
	Sweep(t, Scenario{
		Prepare: func(*testing.T, *World) {},
		Run:     func(t *testing.T, w *World, fault Fault) *Process { return w.Run(f.apply(t, w), fault) },
		Only:    func(s Step) bool { return !strings.HasPrefix(s.Name, "API") || strings.Contains(s.Name, "daemonsets") },
		// One member of etcd has data and no quorum, and no machine has the record.
		Always: []Fault{{Step: "cp-3 converge #1", Mode: KillAfter}},
		Finish: func(t *testing.T, w *World, first *Process) {
			if interrupted(t, first) {
				succeed(t, w, f.apply(t, w))
			}
			w.Write("old")
			f.check(t, w)
		},
	})
}

// The pod network's objects come after the spare has joined, so its Node cannot be Ready before.
func TestSpareJoinsBeforeThePodNetwork(t *testing.T) {
	t.Parallel()
	Test(t, func(t *testing.T, w *World) {
		strike(t, w, declare("cp-1 cp-2 cp-3 w-1").apply(t, w), Fault{Step: "API apply daemonsets/kube-system/" + networkName + " #1", Mode: KillBefore})
		w.Kill("cp-3")
		time.Sleep(5 * time.Minute) // the lock expires
		spare := declare("cp-1 cp-2 cp-4 w-1")
		succeed(t, w, spare.apply(t, w))
		w.Write("old")
		spare.check(t, w)
	})
}

// No machine has its part yet. One of three cannot have had a quorum, but two can.
func TestSpareReplacesAControlPlaneBeforeTheInstallation(t *testing.T) {
	t.Parallel()
	Test(t, func(t *testing.T, w *World) {
		strike(t, w, declare("cp-1 cp-2 cp-3 w-1").apply(t, w), Fault{Step: "cp-2 record #1", Mode: KillAfter})
		w.Kill("cp-2")
		w.PowerOff("cp-3")
		time.Sleep(5 * time.Minute) // the lock expires
		refuse(t, w, declare("cp-1 cp-4 cp-5 w-1").apply(t, w), "the first apply has not ended")

		w.PowerOn("cp-3")
		spare := declare("cp-1 cp-3 cp-4 w-1")
		succeed(t, w, spare.command(t, w, "apply", func(ctx context.Context, via *reach.Reach) error {
			return planAndRun(ctx, via, apply.Options{Manifests: true, SkipUnreachable: true, Forget: []string{"cp-2"}})
		}))
		w.Write("old")
		spare.check(t, w)
	})
}

func TestAddControlPlanes(t *testing.T) {
	sweepApply(t, declare("cp-1").create, declare("cp-1 cp-2 cp-3"))
}

func TestRemoveControlPlanes(t *testing.T) {
	sweepApply(t, declare("cp-1 cp-2 cp-3").create, declare("cp-3"))
}

func TestReplaceControlPlane(t *testing.T) {
	sweepApply(t, declare("cp-1 cp-2 cp-3").create, declare("cp-2 cp-3 cp-4"),
		Fault{Step: "cp-4 converge #2", Mode: LoseAnswer}) // the revert restarts its load balancer
}

func TestReplaceDeadControlPlane(t *testing.T) {
	sweepApply(t, func(t *testing.T, w *World) {
		declare("cp-1 cp-2 cp-3").create(t, w)
		w.PowerOff("cp-1")
	}, declare("cp-2 cp-3 cp-4"))
}

func TestRemoveWorker(t *testing.T) {
	sweepApply(t, declare("cp-1 w-1 w-2").create, declare("cp-1 w-2"))
}

// If a member dies while another leaves, the two that would remain have no quorum.
func TestMemberStaysForTheQuorum(t *testing.T) {
	t.Parallel()
	Test(t, func(t *testing.T, w *World) {
		declare("cp-1 cp-2 cp-3").create(t, w)
		to := declare("cp-1")
		p := w.Run(to.apply(t, w), Fault{Step: "API patch nodes/cp-2 #1", Mode: Pause, Meanwhile: func() { w.PowerOff("cp-3") }})
		if !p.Struck || p.Err == nil || !strings.Contains(p.Err.Error(), "would lose its quorum") {
			t.Fatalf("the apply ends with %v, want a refusal", p.Err)
		}
		w.PowerOn("cp-3")
		succeed(t, w, to.apply(t, w))
		to.check(t, w)
	})
}

// An API server that has lost its member would let requests hang.
func TestAPIServerStopsBeforeItsMemberLeaves(t *testing.T) {
	t.Parallel()
	Test(t, func(t *testing.T, w *World) {
		declare("cp-1 cp-2 cp-3").create(t, w)
		to := declare("cp-1")
		p := w.Run(to.apply(t, w), Fault{Step: "etcd MemberRemove cp-2 #1", Mode: KillBefore})
		if _, api := w.Runs("cp-2"); !p.Struck || api != "" {
			t.Fatalf("the apply ends with %v, and cp-2 runs the API server %q", p.Err, api)
		}
		succeed(t, w, to.apply(t, w))
		to.check(t, w)
	})
}

// A learner that does not run gets no vote: one voter of two is no quorum.
func TestBrokenLearnerGetsNoVote(t *testing.T) {
	t.Parallel()
	Test(t, func(t *testing.T, w *World) {
		declare("cp-1").create(t, w)
		to := declare("cp-1 cp-2 cp-3")
		w.Break("cp-2", "etcd", bundletest.Etcd(to.version))
		if err := w.Run(to.apply(t, w), Fault{}).Err; err == nil || !strings.Contains(err.Error(), "cp-2 has no vote") {
			t.Fatalf("the apply ends with %v, want that cp-2 has no vote", err)
		}
		w.Break("cp-2", "", "")
		succeed(t, w, to.apply(t, w))
		to.check(t, w)
	})
}

// etcd allows one learner at a time. So one that an earlier run has left joins first, wherever the file has it.
func TestLeftLearnerJoinsFirst(t *testing.T) {
	t.Parallel()
	Test(t, func(t *testing.T, w *World) {
		declare("cp-1 cp-2 cp-3").create(t, w)
		to := declare("cp-1 cp-2 cp-4")
		w.Break("cp-4", "etcd", bundletest.Etcd(to.version))
		if err := w.Run(to.apply(t, w), Fault{}).Err; err == nil || !strings.Contains(err.Error(), "cp-4 has no vote") {
			t.Fatalf("the apply ends with %v, want that cp-4 has no vote", err)
		}
		w.Break("cp-4", "", "")
		w.Reinstall("cp-1", node.Owner{})
		succeed(t, w, to.apply(t, w))
		to.check(t, w)
	})
}

// A member restarts only while the others have a quorum without it.
func TestRestartWaitsForTheQuorum(t *testing.T) {
	t.Parallel()
	Test(t, func(t *testing.T, w *World) {
		to := declare("cp-1 cp-2 cp-3")
		withEtcd(to, olderEtcd, newerEtcd)(t, w)
		p := w.Run(to.apply(t, w), Fault{Step: "cp-1 converge #4", Mode: Pause, Meanwhile: func() { w.PowerOff("cp-3") }})
		if runs := w.named("cp-2").programs["etcd"].version; !p.Struck || p.Err == nil || runs != olderEtcd {
			t.Fatalf("the upgrade ends with %v, and cp-2 runs %q", p.Err, runs)
		}
		w.PowerOn("cp-3")
		succeed(t, w, to.apply(t, w))
		to.check(t, w)
	})
}

// TestApplyAsksTheMembers covers a kubelet that does not report the end of its etcd.
func TestApplyAsksTheMembers(t *testing.T) {
	t.Parallel()
	Test(t, func(t *testing.T, w *World) {
		file, _ := upgradeFiles("cp-1 cp-2 cp-3")
		file.create(t, w)
		w.Break("cp-3", "member", "")
		if p := w.Run(file.apply(t, w), Fault{}); p.Err == nil || !strings.Contains(p.Err.Error(), "etcd member votes") {
			t.Fatalf("apply ends with %v", p.Err)
		}
		w.Break("cp-3", "", "")
		succeed(t, w, file.apply(t, w))
		file.check(t, w)
	})
}

// With only its API server broken, a control plane still serves. Without etcd, it is idle.
func TestApplyReplacesStuckPods(t *testing.T) {
	t.Parallel()
	Test(t, func(t *testing.T, w *World) {
		file, _ := upgradeFiles("cp-1 cp-2 cp-3")
		file.create(t, w)
		for _, pod := range []string{"kube-apiserver", "etcd"} {
			w.BreakManifest("cp-2", pod)
			succeed(t, w, file.apply(t, w))
			file.check(t, w)
		}
	})
}

// TestRemoveMember sweeps slipway etcd remove for a member that does not answer. The next apply gives its machine a new one.
func TestRemoveMember(t *testing.T) {
	t.Parallel()
	_, version := Versions()
	f := file{version: version, nodes: "cp-1 cp-2 cp-3"}
	Sweep(t, Scenario{
		Prepare: func(t *testing.T, w *World) {
			f.create(t, w)
			w.CutOff("cp-3", true)
		},
		Run: func(t *testing.T, w *World, fault Fault) *Process {
			return w.Run(f.command(t, w, "etcd remove", agreed(admin.Remove(admin.RemoveOptions{Member: "cp-3"}))), fault)
		},
		Finish: func(t *testing.T, w *World, first *Process) {
			interrupted(t, first)
			w.CutOff("cp-3", false)
			succeed(t, w, f.apply(t, w))
			f.check(t, w)
		},
	})
}
