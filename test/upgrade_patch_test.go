//go:build torture

package test

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/slipway/slipway/internal/config/kubeversion"
	"github.com/slipway/slipway/internal/drill/report"
)

// TestPatchRelease builds a patch release that nothing in the source tree pins, and builds it again from what its bundle
// records. A cluster goes from it to the newest patch and back, and no request fails.
func TestPatchRelease(t *testing.T) {
	newest := defaultVersion
	if strings.HasSuffix(newest, ".0") {
		newest = previousVersion
	}
	minor := kubeversion.MinorOf(newest)
	number, _ := strconv.Atoi(strings.TrimPrefix(newest, minor+".")) // the list has only valid versions
	patch := fmt.Sprintf("%s.%d", minor, number-1)

	root, again := sourceTree(t), filepath.Join(t.TempDir(), "again.bundle")
	for _, command := range [][]string{
		{"bin/slipway", "bundle", "build", "--kubernetes", patch},
		{"bin/slipway", "bundle", "build", "--like", bundlePath(root, patch), "--out", again},
		{"cmp", bundlePath(root, patch), again},
	} {
		cmd := exec.Command(command[0], command[1:]...)
		cmd.Dir = root
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Fatalf("%s: %v\n%s", cmd, err, out)
		}
	}

	t.Setenv("KUBERNETES", patch)
	c := newCluster(t, "patch", "10.54.0", highlyAvailableMachines()...)
	file := c.write(highlyAvailable())
	c.must("apply", "-f", file)
	c.runs(patch)
	if r := c.upgradeUnderLoad(newest); r.API.Failed > 0 {
		t.Errorf("requests failed during the upgrade: %+v", r.API)
	}

	stop := c.keepWriting()
	back := c.run("rollback", "-f", file, "--yes")
	failed := stop()
	c.says(back, 0)
	t.Logf("rolled back in %.0f s", back.took.Seconds())
	if len(failed) > 0 {
		t.Errorf("requests failed during the rollback: %v\n%s", failed, back.stderr)
	}
	c.runs(patch)
	c.want(0, "plan", "-f", c.to(patch, ""))
}

// upgradeUnderLoad upgrades the cluster of highlyAvailable with a drill, and returns its report. The drill must meet its
// goals: nothing is lost, no outage is long, and no request fails twice.
func (c *cluster) upgradeUnderLoad(version string) *report.Report {
	c.t.Helper()
	r := c.drill(0, "upgrade", "-f", filepath.Join(c.dir, "cluster.hcl"), "--kubernetes", version, "--bundle", bundlePath(c.root, version), "--accept", "drill="+c.name)
	c.runs(version)
	c.want(0, "plan", "-f", c.to(version, ""))
	return r
}
