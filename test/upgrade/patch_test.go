//go:build torture

package upgrade

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/slipway/slipway/internal/config/kubeversion"
	"github.com/slipway/slipway/internal/drill/report"
	"github.com/slipway/slipway/test/harness"
)

// TestPatchRelease builds a patch release that nothing in the source tree pins, and builds it again from what its bundle
// records. A cluster goes from it to the newest patch and back, and no request fails.
func TestPatchRelease(t *testing.T) {
	newest := harness.DefaultVersion
	if strings.HasSuffix(newest, ".0") {
		newest = harness.PreviousVersion
	}
	minor := kubeversion.MinorOf(newest)
	number, _ := strconv.Atoi(strings.TrimPrefix(newest, minor+".")) // the list has only valid versions
	patch := fmt.Sprintf("%s.%d", minor, number-1)

	root, again := harness.SourceTree(t), filepath.Join(t.TempDir(), "again.bundle")
	for _, command := range [][]string{
		{"bin/slipway", "bundle", "build", "--kubernetes", patch},
		{"bin/slipway", "bundle", "build", "--like", harness.BundlePath(root, patch), "--out", again},
		{"cmp", harness.BundlePath(root, patch), again},
	} {
		cmd := exec.Command(command[0], command[1:]...)
		cmd.Dir = root
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Fatalf("%s: %v\n%s", cmd, err, out)
		}
	}

	t.Setenv("KUBERNETES", patch)
	c := harness.NewCluster(t, "patch", "10.54.0", harness.HighlyAvailableMachines()...)
	file := c.Write(harness.HighlyAvailable())
	c.Must("apply", "-f", file)
	runs(c, patch)
	if r := upgradeUnderLoad(c, newest); r.API.Failed > 0 {
		t.Errorf("requests failed during the upgrade: %+v", r.API)
	}

	stop := c.KeepWriting()
	back := c.Run("rollback", "-f", file, "--yes")
	failed := stop()
	c.Says(back, 0)
	t.Logf("rolled back in %.0f s", back.Took.Seconds())
	if len(failed) > 0 {
		t.Errorf("requests failed during the rollback: %v\n%s", failed, back.Stderr)
	}
	runs(c, patch)
	c.Want(0, "plan", "-f", c.To(patch, ""))
}

// upgradeUnderLoad upgrades the cluster of HighlyAvailable with a drill, and returns its report. The drill must meet its
// goals: nothing is lost, no outage is long, and no request fails twice.
func upgradeUnderLoad(c *harness.Cluster, version string) *report.Report {
	c.T.Helper()
	r := c.Drill(0, "upgrade", "-f", filepath.Join(c.Dir, "cluster.hcl"), "--kubernetes", version, "--bundle", harness.BundlePath(c.Root, version), "--accept", "drill="+c.Name)
	runs(c, version)
	c.Want(0, "plan", "-f", c.To(version, ""))
	return r
}
