package clustertest

import (
	"context"
	"slices"
	"strings"
	"testing"

	"github.com/slipway/slipway/bootstrap/apply"
	"github.com/slipway/slipway/bootstrap/reach"
	"github.com/slipway/slipway/internal/base/arch"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/bundle"
	"github.com/slipway/slipway/internal/bundle/bundletest"
)

const olderEtcd, newerEtcd = "3.6.9", "3.7.9"

// putEtcd replaces the bundles of a version of Kubernetes with some that have that etcd.
func putEtcd(t *testing.T, w *World, kubernetes, etcd string, edits ...func(*bundle.Manifest)) {
	for _, architecture := range arch.Names() {
		bundletest.WriteClusterWithEtcd(t, w.bundleFor(kubernetes, architecture), kubernetes, etcd, architecture, edits...)
	}
}

// withEtcd returns a preparation that creates f with one etcd, and leaves a bundle with the other.
func withEtcd(f file, from, to string) func(*testing.T, *World) {
	return func(t *testing.T, w *World) {
		putEtcd(t, w, f.version, from)
		f.create(t, w)
		putEtcd(t, w, f.version, to)
	}
}

func wantFormat(t *testing.T, w *World, version string) {
	t.Helper()
	w.edit("cp-1", func(*machine) {
		if c := w.live(); !strings.HasPrefix(version, c.format) || c.goesBack != "" {
			t.Errorf("etcd has the format %q, and goes back to %q", c.format, c.goesBack)
		}
	})
}

func TestOnlyEtcdIsNew(t *testing.T) {
	f := declare("cp-1 cp-2 cp-3")
	sweepApply(t, withEtcd(f, olderEtcd, newerEtcd), f)
}

func TestOnlyEtcdGoesBack(t *testing.T) {
	f := declare("cp-1 cp-2 cp-3")
	sweepApply(t, withEtcd(f, newerEtcd, olderEtcd), f, Fault{Step: "etcd Downgrade #1", Mode: LoseAnswer})
}

func TestEtcdChangeAsksAndSkipsNothing(t *testing.T) {
	t.Parallel()
	f := declare("cp-1")
	Test(t, func(t *testing.T, w *World) {
		withEtcd(f, olderEtcd, newerEtcd)(t, w)
		refuseUnchanged(t, w, f.command(t, w, "apply", unasked(apply.Operation(apply.Options{}))), "etcd goes from 3.6 to 3.7")
		putEtcd(t, w, f.version, "3.8.0")
		refuseUnchanged(t, w, f.apply(t, w), "it runs etcd 3.6.9, and the bundle has 3.8.0")
	})
}

func TestBrokenEtcdIsReverted(t *testing.T) {
	t.Parallel()
	from, to := upgradeFiles("cp-1 cp-2 cp-3")
	Test(t, func(t *testing.T, w *World) {
		from.create(t, w)
		putEtcd(t, w, to.version, newerEtcd)
		w.Break("cp-3", "etcd", newerEtcd)
		if err := w.Run(to.apply(t, w), Fault{}).Err; exit.Code(err) != exit.Reverted {
			t.Fatal(err)
		}
		wantFormat(t, w, olderEtcd)
		succeed(t, w, to.rollback(t, w))
		from.check(t, w)
	})
}

// The only member converts its data as soon as it runs. It keeps its version if its machine then fails.
func TestConvertedMemberIsNotReverted(t *testing.T) {
	t.Parallel()
	f := declare("cp-1")
	Test(t, func(t *testing.T, w *World) {
		withEtcd(f, olderEtcd, newerEtcd)(t, w)
		breakServer := func() { w.Break("cp-1", "kube-apiserver", f.version) }
		err := w.Run(f.apply(t, w), Fault{Step: "cp-1 converge #3", Mode: Pause, Meanwhile: breakServer}).Err
		if err == nil || !strings.Contains(err.Error(), "etcd 3.6.9 cannot read its data any more") {
			t.Fatal(err)
		}
		w.Break("cp-1", "", "")
		putEtcd(t, w, f.version, olderEtcd)
		succeed(t, w, f.apply(t, w))
		wantFormat(t, w, olderEtcd)
		f.check(t, w)
	})
}

func TestAbandonedDowngradeIsCancelled(t *testing.T) {
	t.Parallel()
	f := declare("cp-1 cp-2 cp-3")
	Test(t, func(t *testing.T, w *World) {
		withEtcd(f, newerEtcd, olderEtcd)(t, w)
		if !interrupted(t, w.Run(f.apply(t, w), Fault{Step: "etcd Downgrade #1", Mode: KillAfter})) {
			t.Fatal("the downgrade has not begun")
		}
		putEtcd(t, w, f.version, newerEtcd)
		succeed(t, w, f.apply(t, w))
		wantFormat(t, w, newerEtcd)
	})
}

func TestEtcdChangeWithDeadMember(t *testing.T) {
	t.Parallel()
	f, replaced := declare("cp-1 cp-2 cp-3"), declare("cp-1 cp-2 cp-4")
	for from, to := range map[string]string{olderEtcd: newerEtcd, newerEtcd: olderEtcd} {
		t.Run("to "+to, func(t *testing.T) {
			t.Parallel()
			Test(t, func(t *testing.T, w *World) {
				withEtcd(f, from, to)(t, w)
				w.PowerOff("cp-3")
				refuse(t, w, f.apply(t, w), "cp-3")
				succeed(t, w, replaced.command(t, w, "apply --gone cp-3", func(ctx context.Context, via *reach.Reach) error {
					return planAndRun(ctx, via, apply.Options{Forget: []string{"cp-3"}, Manifests: true, SkipUnreachable: true})
				}))
				wantFormat(t, w, to)
				replaced.check(t, w)
			})
		})
	}
}

func TestSkippedContainerdIsDrained(t *testing.T) {
	t.Parallel()
	f := declare("cp-1 w-1")
	Test(t, func(t *testing.T, w *World) {
		f.create(t, w)
		for version, drains := range map[string]bool{"2.5.0": false, "2.6.0": true} {
			putEtcd(t, w, f.version, w.named("cp-1").programs["etcd"].version, func(m *bundle.Manifest) {
				i := slices.IndexFunc(m.Binaries, func(b bundle.Binary) bool { return b.Name == "containerd" })
				m.Versions["containerd"], m.Binaries[i] = version, m.Binaries[i+1]
				m.Binaries[i].Name = "containerd"
			})
			succeed(t, w, f.command(t, w, "plan", func(ctx context.Context, via *reach.Reach) error {
				p, err := planApply(ctx, via, apply.Options{})
				if err != nil {
					return err
				}
				said := strings.Join(p.Warnings, "\n")
				for _, s := range p.Steps {
					if (s.Name == "control-planes" || s.Name == "workers") && strings.Contains(s.Does, "drained") != drains {
						t.Errorf("to %s: %+v", version, s)
					}
				}
				if strings.Contains(said, "containerd goes from 2.4 to 2.6 on cp-1, w-1") != drains {
					t.Errorf("to %s: %s", version, said)
				}
				return nil
			}))
		}
	})
}
