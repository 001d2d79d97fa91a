//go:build lab || torture

package test

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/slipway/slipway/internal/config/kubeversion"
)

// linkNextBundle builds the bundle of the source tree again, as the next patch release. It stays in the test's folder.
func (c *cluster) linkNextBundle(t *testing.T) (version, path string) {
	minor := kubeversion.MinorOf(kubernetesVersion())
	patch, err := strconv.Atoi(strings.TrimPrefix(kubernetesVersion(), minor+"."))
	if err != nil {
		t.Fatal(err)
	}
	version, path = fmt.Sprintf("%s.%d", minor, patch+1), filepath.Join(c.dir, "next.bundle")
	build := exec.CommandContext(t.Context(), "go", "run", "./test/relabel", "--kubernetes", kubernetesVersion(), "--as", version, "--out", path)
	build.Dir = c.root
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("%s: %v\n%s", build, err, out)
	}
	return version, path
}
