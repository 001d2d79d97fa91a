package clustertest

import (
	"fmt"
	"strings"
	"testing"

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

func wantFailedTrial(t *testing.T, w *World, harmful file) {
	t.Helper()
	err := w.Run(harmful.apply(t, w), Fault{}).Err
	if strings.Count(fmt.Sprint(err), "It has its former settings again") != 1 {
		t.Fatalf("the apply ends with %v, want a failed trial on one machine", err)
	}
}
