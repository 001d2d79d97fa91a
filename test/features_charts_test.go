//go:build torture

package test

import (
	"fmt"
	"path/filepath"
	"strings"
)

// chartFindsSecret installs a chart that needs a Secret of the manifests. TestCharts tests the rest.
func (c *cluster) chartFindsSecret(file string) {
	charts := filepath.Join(c.root, "test", "charts")
	c.replaceIn(file, "{\n", fmt.Sprintf("{\nmanifests = [%q]\n", filepath.Join(charts, "lookup-secret.yaml")))
	c.replaceIn(file, "ssh {", fmt.Sprintf("chart \"lookup\" {\nsource = %q\nnamespace = \"lookup\"\n}\nssh {", filepath.Join(charts, "lookup")))
	c.must("apply", "-f", file, "--yes=false")
	if got := c.kubectl("-n", "lookup", "get", "configmap", "found", "-o", "jsonpath={.data.secret}"); strings.TrimSpace(got) != "first" {
		c.t.Errorf("the chart has found the Secret %q", got)
	}
	c.want(0, "plan", "-f", file)
}
