//go:build bench

package bench

import (
	"testing"

	"github.com/slipway/slipway/test/harness"
)

// TestBenchUpload makes a cluster over a fast and a slow line, and logs the bytes and the times.
func TestBenchUpload(t *testing.T) {
	for _, rate := range []string{"1gbit", "20mbit"} {
		t.Run(rate, func(t *testing.T) {
			c := harness.NewCluster(t, "line", "10.75.0", harness.HighlyAvailableMachines()...)
			c.OnHost("tc", "qdisc", "add", "dev", "lab-line", "root", "tbf", "rate", rate, "burst", "512k", "latency", "100ms")
			r := c.Run("apply", "-f", c.Write(harness.HighlyAvailable()))
			c.Says(r, 0)
			t.Logf("%d MB uploaded, all ready after %s\n%s", c.Uploaded()/1e6, r.Took, r.Stderr)
			t.Log("a second apply:", c.Run("apply").Took)
		})
	}
}
