//go:build torture

package test

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"

	"github.com/slipway/slipway/internal/drill/report"
)

// drill runs a drill and reads its report; a code of -1 stands for either of those of a drill that went through.
func (c *cluster) drill(code int, args ...string) *report.Report {
	c.t.Helper()
	path := filepath.Join(c.dir, "drill.json")
	run := c.run(append([]string{"drill"}, append(args, "--report", path)...)...)
	c.t.Logf("slipway drill %s: exit %d after %.0f s\n%s%s", strings.Join(args, " "), run.code, run.took.Seconds(), run.stdout, run.stderr)
	if run.code != code && (code != -1 || run.code != 0 && run.code != 7) {
		c.t.Fatalf("exit %d", run.code)
	}
	text, err := os.ReadFile(path)
	if err != nil {
		c.t.Fatal(err)
	}
	r := &report.Report{}
	if err := json.Unmarshal(text, r); err != nil {
		c.t.Fatal(err)
	}
	if r.Met != (run.code == 0) {
		c.t.Errorf("exit %d, and every goal met: %t", run.code, r.Met)
	}
	return r
}
