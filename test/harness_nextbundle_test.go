//go:build lab || torture

package test

import (
	"fmt"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/bundle"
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
	_, err = bundle.Build(t.Context(), bundle.Options{
		Kubernetes: kubernetesVersion(), Relabel: version, Output: path,
		Distro: filepath.Join(c.root, "distro"), Cache: filepath.Join(c.root, "build", "cache"),
	}, event.Discard)
	if err != nil {
		t.Fatal(err)
	}
	return version, path
}
