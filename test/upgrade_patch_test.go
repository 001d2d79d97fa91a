//go:build torture

package test

import (
	"context"
	"fmt"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"

	"github.com/slipway/slipway/internal/drill"
	"github.com/slipway/slipway/internal/kubeversion"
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
		t.Errorf("requests failed during the rollback: %v", failed)
	}
	c.runs(patch)
	c.want(0, "plan", "-f", c.to(patch, ""))
}

// upgradeUnderLoad upgrades the cluster of highlyAvailable with a drill, and returns its report. The drill must meet its
// goals: nothing is lost, no outage is long, and no request fails twice.
func (c *cluster) upgradeUnderLoad(version string) *drill.Report {
	c.t.Helper()
	r := c.drill(0, "upgrade", "-f", filepath.Join(c.dir, "cluster.hcl"), "--to", version, "--bundle", bundlePath(c.root, version), "--agree", c.name)
	c.runs(version)
	c.want(0, "plan", "-f", c.to(version, ""))
	return r
}

// keepWriting creates ConfigMaps through the endpoint, up to 20 a second, until stop is called. stop fails the
// test if an acknowledged one is lost, and returns the errors of the requests that failed.
func (c *cluster) keepWriting() (stop func() (failed []error)) {
	config := c.config()
	config.QPS = -1
	configMaps := kubernetes.NewForConfigOrDie(config).CoreV1().ConfigMaps("default")
	stopped, cancel := context.WithCancel(c.t.Context())
	var acknowledged []string
	var failed []error
	done := make(chan struct{})
	go func() {
		defer close(done)
		for ; stopped.Err() == nil; time.Sleep(50 * time.Millisecond) {
			o, err := configMaps.Create(c.t.Context(), &corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{GenerateName: "write-"}}, metav1.CreateOptions{})
			if err != nil {
				failed = append(failed, err)
			} else {
				acknowledged = append(acknowledged, o.Name)
			}
		}
	}()
	return func() []error {
		c.t.Helper()
		cancel()
		<-done
		have := c.asAdmin("cp-1", "get", "configmaps", "-o", "name")
		lost := slices.DeleteFunc(slices.Clone(acknowledged), func(name string) bool { return strings.Contains(have, "/"+name+"\n") })
		c.t.Logf("%d writes acknowledged, %d lost, %d failed", len(acknowledged), len(lost), len(failed))
		if len(acknowledged) == 0 || len(lost) > 0 {
			c.t.Errorf("lost: %v", lost)
		}
		return failed
	}
}
