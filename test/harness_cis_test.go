//go:build lab || torture

package test

import (
	"os"
	"path/filepath"
	"strings"
)

// benchmarked asks machines for every automated item of the CIS benchmark. role may end with " cis", for that profile.
func (c *cluster) benchmarked(role string, machines ...string) {
	c.t.Helper()
	audit, err := os.ReadFile(filepath.Join(c.root, "test", "cis", "audit.sh"))
	if err != nil {
		c.t.Fatal(err)
	}
	for _, m := range machines {
		r := c.runOn(m, append([]string{"sh", "-c", string(audit), "audit"}, strings.Fields(role)...)...)
		if r.code != 0 {
			c.t.Errorf("%s: %s%s", m, r.stdout, r.stderr)
		}
	}
}
