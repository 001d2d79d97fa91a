//go:build bench

package test

import (
	"regexp"
	"strings"
	"testing"
)

// TestBenchUpload makes a cluster over a fast and a slow line, and logs the bytes and the times.
func TestBenchUpload(t *testing.T) {
	for _, rate := range []string{"1gbit", "20mbit"} {
		t.Run(rate, func(t *testing.T) {
			c := newCluster(t, "line", "10.75.0", highlyAvailableMachines()...)
			c.onHost("tc", "qdisc", "add", "dev", "lab-line", "root", "tbf", "rate", rate, "burst", "512k", "latency", "100ms")
			r := c.run("apply", "-f", c.write(highlyAvailable()))
			c.says(r, 0)
			t.Logf("%d MB uploaded, all ready after %s\n%s", c.uploaded()/1e6, r.took, strings.Join(regexp.MustCompile(`.*((facts|payload) +done|gets its files).*`).FindAllString(r.stderr, -1), "\n"))
			t.Log("a second apply:", c.run("apply").took)
		})
	}
}
