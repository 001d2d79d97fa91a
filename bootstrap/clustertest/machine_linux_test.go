package clustertest

import (
	"os"
	"strings"
	"testing"

	"github.com/slipway/slipway/internal/bundle"
	"github.com/slipway/slipway/internal/bundle/bundletest"
)

func TestBundleOfSecondArchitecture(t *testing.T) {
	t.Parallel()
	amd, mixed := declare("cp-1"), declare("cp-1 w-2")
	older, _ := Versions()
	Test(t, func(t *testing.T, w *World) {
		path := w.bundleFor(amd.version, "arm64")
		refused := func(want string) {
			t.Helper()
			if p := w.Run(mixed.apply(t, w), Fault{}); p.Err == nil || !strings.Contains(p.Err.Error(), want) || len(p.Steps) > 0 {
				t.Errorf("steps %v, error %v, want %q", p.Steps, p.Err, want)
			}
			amd.check(t, w) // a bundle that no machine needs does not matter
		}
		must(t, os.Remove(path))
		amd.create(t, w)
		refused("w-2: no bundle for arm64")
		bundletest.WriteCluster(t, path, amd.version, "amd64")
		refused("is for amd64, expected arm64")
		bundletest.WriteCluster(t, path, older, "arm64")
		refused("is for Kubernetes " + older)
		bundletest.WriteCluster(t, path, amd.version, "arm64", func(m *bundle.Manifest) { m.Images[1].Source = "other" })
		refused("they differ in kube-proxy")
		bundletest.WriteCluster(t, path, amd.version, "arm64", func(m *bundle.Manifest) { m.Versions["runc"] = "0.1.0" })
		refused("they differ in runc")

		bundletest.WriteCluster(t, path, amd.version, "arm64")
		for _, s := range succeed(t, w, mixed.apply(t, w)).Steps {
			if strings.Contains(strings.ToLower(s.Name), "daemonset") {
				t.Errorf("the new architecture has changed a DaemonSet: %s", s.Name)
			}
		}
		mixed.check(t, w)
	})
}

// The file names the bundle for amd64, which no machine needs. Its images must not get into the cluster.
func TestOnlyARM64(t *testing.T) {
	t.Parallel()
	arm := declare("cp-2 w-2")
	Test(t, func(t *testing.T, w *World) {
		arm.create(t, w)
		bundletest.WriteCluster(t, w.Bundle(arm.version), arm.version, "amd64", func(m *bundle.Manifest) { m.Images[1].Source = "other" })
		arm.check(t, w)
	})
}
