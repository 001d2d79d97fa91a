//go:build torture

package etcd

import (
	"cmp"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/slipway/slipway/internal/config/kubeversion"
	"github.com/slipway/slipway/internal/drill/report"
	"github.com/slipway/slipway/test/harness"
)

// TestDrill upgrades a cluster under load, and wants the report to tell the truth about it: nothing that was acknowledged is lost, every
// node's turn is a stage with requests of its own, and whatever goal is missed is named. DRILL_REPORT names a file to keep the page in,
// and DRILL_RATE sets the requests per second.
func TestDrill(t *testing.T) { drillUpgrade(t, harness.PreviousVersion, harness.DefaultVersion) }

// TestDrillPreview is TestDrill to the version after the default. PREVIEW names another release of it, such as a candidate.
func TestDrillPreview(t *testing.T) {
	next, found := kubeversion.Known().Next(harness.DefaultVersion)
	if !found {
		t.Skip("there is no preview")
	}
	drillUpgrade(t, harness.DefaultVersion, cmp.Or(os.Getenv("PREVIEW"), next.Newest))
}

func drillUpgrade(t *testing.T, from, to string) {
	t.Setenv("KUBERNETES", from)
	c := harness.NewCluster(t, "drill", "10.90.0", harness.HighlyAvailableMachines()...)
	file := c.Write(harness.HighlyAvailable())
	c.Must("apply", "-f", file)
	c.BecomesReady("cp-1", "cp-2", "cp-3", "w-1", "w-2")

	if out := c.Want(3, "drill", "upgrade", "-f", file, "--kubernetes", to); !strings.Contains(out, "--accept drill=drill") {
		t.Errorf("a cluster that did not agree is refused without a remedy:\n%s", out)
	}
	calm := c.Drill(0, "watch", "-f", file, "--accept", "drill=drill", "--for", "15s")
	if calm.API.Requests < 280 || calm.API.Failed != 0 || calm.Writes.Acknowledged < 140 || calm.Watch.Seen != calm.Writes.Acknowledged {
		t.Errorf("of a cluster at rest: %+v, %+v, %+v", calm.API, calm.Writes, calm.Watch)
	}

	r := c.Drill(-1, "upgrade", "-f", file, "--kubernetes", to, "--accept", "drill=drill", "--rate", cmp.Or(os.Getenv("DRILL_RATE"), "20"),
		"--report", cmp.Or(os.Getenv("DRILL_REPORT"), filepath.Join(c.Dir, "drill.html")), "--write")
	if r.Failure != "" || r.From != from || r.To != to {
		t.Errorf("from %s to %s: %s", r.From, r.To, r.Failure)
	}
	if w := r.Writes; w.Unchecked != "" || len(w.Lost) > 0 || len(w.Stale) > 0 || w.Acknowledged < 1000 {
		t.Errorf("writes: %+v", w)
	}
	if r.Watch.Unchecked != "" || len(r.Watch.Missed) > 0 {
		t.Errorf("the watch: %+v", r.Watch)
	}
	if o := r.Objects; o.Unchecked != "" || len(o.Lost) > 0 || len(o.Changed) > 0 || o.Compared < 10 {
		t.Errorf("objects: %+v", o)
	}
	for _, n := range []string{"cp-1", "cp-2", "cp-3", "w-1", "w-2"} {
		i := slices.IndexFunc(r.Stages, func(s report.Stage) bool {
			return slices.Equal(s.NodeNames(), []string{n}) && s.API.Requests > 20 && s.Service.Requests > 10
		})
		if i < 0 {
			t.Errorf("no stage of %s alone has requests of its own", n)
		}
		last := ""
		for _, change := range r.Changes {
			if change.What == report.KubeletVersion && change.Node == n {
				last = change.Value
			}
		}
		if last != to {
			t.Errorf("%s is last seen at %q", n, last)
		}
	}
	for _, what := range []report.Aspect{report.Leader, report.VIPHolder} {
		if !slices.ContainsFunc(r.Changes, func(c report.Change) bool { return c.What == what && c.Value != "" }) {
			t.Errorf("nobody was seen as %s", what)
		}
	}
	c.MeetsGoals(r)
	c.RunsEtcdOf(to, "cp-1", "cp-2", "cp-3")
	drillLeftNothing(c, file, to)
	c.MeetsGoals(c.UnderWatch(file, func() { t.Log(c.Run("rollback", "-f", file, "--yes").Stderr) }))
	c.RunsEtcdOf(from, "cp-1", "cp-2", "cp-3")
	c.Want(0, "plan", "-f", c.To(from, ""))
}

// drillLeftNothing wants the cluster as a drill found it, and the file saying what it runs.
func drillLeftNothing(c *harness.Cluster, file, to string) {
	t := c.T
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	if !strings.Contains(string(text), `kubernetes = "`+to+`"`) {
		t.Errorf("--write did not:\n%s", text)
	}
	if spaces := c.Kubectl("get", "namespaces", "-o", "name"); strings.Contains(spaces, "slipway-drill") {
		t.Errorf("the drill's namespace is still there:\n%s", spaces)
	}
	c.To(to, "")
	c.Want(0, "plan", "-f", file)
	c.Want(3, "drill", "upgrade", "-f", file, "--kubernetes", to, "--accept", "drill=drill")
}
