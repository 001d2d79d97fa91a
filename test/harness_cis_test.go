//go:build lab || torture

package test

import (
	"os"
	"path/filepath"
)

// benchmarked asks machines for every automated item of the CIS benchmark.
func (c *cluster) benchmarked(role string, machines ...string) {
	c.t.Helper()
	audit, err := os.ReadFile(filepath.Join(c.root, "test", "cis", "audit.sh"))
	if err != nil {
		c.t.Fatal(err)
	}
	for _, m := range machines {
		r := c.runOn(m, "sh", "-c", string(audit), "audit", role)
		if r.code != 0 {
			c.t.Errorf("%s: %s%s", m, r.stdout, r.stderr)
		}
	}
}
