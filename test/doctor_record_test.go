//go:build torture

package test

import (
	"os"
	"path/filepath"
	"reflect"
	"strings"

	"github.com/slipway/slipway/bootstrap/doctor"
	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/check/diagnose"
	"github.com/slipway/slipway/internal/check/diagnose/diagnosetest"
	"github.com/slipway/slipway/internal/check/status"
	"github.com/slipway/slipway/internal/client/agent"
	"github.com/slipway/slipway/internal/config"
)

// recordedFindings returns the findings of slipway doctor. If DOCTOR_RECORD names a directory, it examines the cluster in this
// process instead, and writes the evidence to name.json there. A later call with the same name replaces the file.
func (c *cluster) recordedFindings(name string) []status.Finding {
	c.t.Helper()
	dir := os.Getenv("DOCTOR_RECORD")
	if dir == "" {
		return c.findings()
	}
	check := func(err error) {
		if err != nil {
			c.t.Fatalf("record %q: %v", name, err)
		}
	}
	evidence, err := c.examine()
	check(err)
	text, err := diagnosetest.Marshal(evidence)
	check(err)
	portable := strings.NewReplacer(c.dir, "/home/user/cluster", c.root, "/home/user/slipway").Replace(string(text))
	check(os.MkdirAll(dir, 0o755))
	check(os.WriteFile(filepath.Join(dir, name+".json"), []byte(portable), 0o644))

	found := diagnose.Cluster(evidence).Findings
	decoded, err := diagnosetest.Unmarshal(text)
	check(err)
	if again := diagnose.Cluster(decoded).Findings; !reflect.DeepEqual(again, found) {
		c.t.Errorf("the recording %q gives %+v, but its evidence gave %+v", name, again, found)
	}
	return found
}

// examine collects evidence as slipway doctor does.
func (c *cluster) examine() (*diagnose.Evidence, error) {
	declared, err := config.Read(filepath.Join(c.dir, "cluster.hcl"), config.LoadOptions{})
	if err != nil {
		return nil, err
	}
	f, err := fleet.Open(declared, event.Discard, fleet.Options{ReadOnly: true})
	if err != nil {
		return nil, err
	}
	defer f.Close()
	f.Binaries = agent.BinariesOf(c.binary)
	x, err := doctor.ExamineCluster(c.t.Context(), f, diagnose.Object{})
	return &x.Evidence, err
}
