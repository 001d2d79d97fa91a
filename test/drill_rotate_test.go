//go:build torture

package test

import (
	"maps"
	"slices"
	"testing"

	"github.com/slipway/slipway/internal/drill/report"
)

// TestDrillRotate replaces all keys of five nodes under load. Every goal must be met.
func TestDrillRotate(t *testing.T) {
	c := newCluster(t, "drillrot", "10.185.0", highlyAvailableMachines()...)
	file := c.write(highlyAvailable())
	c.must("apply", "-f", file)
	c.becomesReady("cp-1", "cp-2", "cp-3", "w-1", "w-2")
	before := c.caHash("w-1")
	c.says(c.run("drill", "rotate", "-f", file), 3, "replaces all keys", "--agree drillrot")

	r := c.drill(-1, "rotate", "-f", file, "--agree", "drillrot")
	for _, g := range r.Missed() {
		t.Errorf("%s: %s, want %s", g.Name, g.Got, g.Want)
	}
	tried := map[string]int{}
	for _, p := range r.Rotation.Proofs {
		tried[p.Key]++
	}
	want := map[string]int{"kubernetes-ca": 3 + 5, "etcd-ca": 2 * 3, "front-proxy-ca": 3, "service-account": 3, "encryption": 3}
	if !maps.Equal(tried, want) {
		t.Errorf("the old keys were tried in %v places, want %v", tried, want)
	}
	if !slices.ContainsFunc(r.Samples, func(s report.Sample) bool { return s.Kind == report.PodRead }) {
		t.Error("the load had no pod-like client")
	}
	if c.caHash("w-1") == before {
		t.Error("w-1 has the CA from before")
	}
	c.want(0, "plan", "-f", file)
	c.want(0, "status", "-f", file)
}
