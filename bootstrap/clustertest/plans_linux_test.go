package clustertest

import (
	"context"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/google/go-cmp/cmp"

	"github.com/slipway/slipway/bootstrap/apply"
	"github.com/slipway/slipway/bootstrap/reach"
	"github.com/slipway/slipway/internal/base/arch"
	"github.com/slipway/slipway/internal/bundle/bundletest"
	"github.com/slipway/slipway/internal/plan"
	"github.com/slipway/slipway/internal/ui"
)

var update = flag.Bool("update", false, "write the golden files anew")

// addPatch gives w the bundles of the patch release after version, and returns that. As in real ones, etcd stays.
func addPatch(t *testing.T, w *World, version string) (next string) {
	next = nextPatch(version)
	for _, architecture := range arch.Names() {
		for _, v := range []string{version, next} {
			bundletest.WriteClusterWithEtcd(t, w.bundleFor(v, architecture), v, bundletest.Etcd(version), architecture)
		}
	}
	return next
}

// withWorkers returns a file of three control planes and n workers. It adds the machines that w lacks.
func withWorkers(w *World, n int) file {
	f := declare("cp-1 cp-2 cp-3")
	f.addresses = map[string]string{}
	for i := 1; i <= n; i++ {
		name := fmt.Sprint("w-", i)
		if f.nodes += " " + name; i <= 2 {
			continue
		}
		if f.addresses[name] = fmt.Sprint("10.0.0.", 110+i); w.at(f.addresses[name]) == nil {
			w.addMachine(name, f.addresses[name])
		}
	}
	return f
}

// shownPlan returns the plan of f, and its text.
func (f file) shownPlan(t *testing.T, w *World) (p *plan.Plan, text string) {
	succeed(t, w, f.command(t, w, "plan", func(ctx context.Context, via *reach.Reach) (err error) {
		p, err = planApply(ctx, via, apply.Options{Manifests: true, SkipUnreachable: true})
		return err
	}))
	for i := range p.Steps {
		p.Steps[i].Estimate = 0
	}
	var out strings.Builder
	must(t, ui.New(&out, &out, ui.Text).Plan(p, false))
	return p, strings.ReplaceAll(out.String(), w.Dir+"/", "")
}

// wantShortPlan compares the text of p with its golden file. It must fit on a screen, and have every risk.
func wantShortPlan(t *testing.T, name string, p *plan.Plan, text string, versions *strings.Replacer) {
	const columns, most = 100, 40
	rows := 0
	for line := range strings.Lines(text) {
		rows += 1 + max(0, utf8.RuneCountInString(line)-2)/columns
	}
	if rows > most {
		t.Errorf("%s takes %d rows of %d columns, want at most %d", name, rows, columns, most)
	}
	for _, r := range p.Risks {
		if !strings.Contains(text, r.Text) {
			t.Errorf("%s lacks the risk %s", name, r.Name)
		}
	}
	path, text := filepath.Join("testdata", "plans", name+".txt"), versions.Replace(text)
	if *update {
		must(t, os.WriteFile(path, []byte(text), 0o644))
	}
	want, err := os.ReadFile(path)
	must(t, err)
	if diff := cmp.Diff(string(want), text); diff != "" {
		t.Errorf("%s differs (-update accepts that):\n%s", path, diff)
	}
}

func TestPlansFitOnAScreen(t *testing.T) {
	t.Parallel()
	for _, nodes := range []int{5, 100} {
		t.Run(fmt.Sprint(nodes), func(t *testing.T) {
			t.Parallel()
			Test(t, func(t *testing.T, w *World) {
				applied := withWorkers(w, nodes-3)
				upgraded, flagged := applied, applied
				upgraded.version = addPatch(t, w, applied.version)
				flagged.extra = `component "kube-apiserver" { flags = { event-ttl = "2h" } }`
				applied.create(t, w)
				versions := strings.NewReplacer(applied.version, "1.XX.0", upgraded.version, "1.XX.1")
				for name, f := range map[string]file{
					"upgrade": upgraded, "flag": flagged, "new-worker": withWorkers(w, nodes-2), "removed-worker": withWorkers(w, nodes-4),
				} {
					p, text := f.shownPlan(t, w)
					wantShortPlan(t, fmt.Sprint(name, "-", nodes), p, text, versions)
				}
			})
		})
	}
}

func TestPlanNamesOutages(t *testing.T) {
	t.Parallel()
	for nodes, stops := range map[string]map[string]bool{
		"cp-1 w-1":       {"kube-apiserver": true, "etcd": true, "kube-scheduler": false},
		"cp-1 cp-2":      {"kube-apiserver": false, "etcd": true},
		"cp-1 cp-2 cp-3": {"kube-apiserver": false, "etcd": false},
	} {
		Test(t, func(t *testing.T, w *World) {
			f := declare(nodes)
			declare("cp-1").create(t, w) // a new cluster has no even number of control planes
			succeed(t, w, f.apply(t, w))
			for program, stopsAPI := range stops {
				flag := map[bool]string{true: `log-level = "warn"`, false: `v = "3"`}[program == "etcd"]
				f.extra = fmt.Sprintf("component %q { flags = { %s } }", program, flag)
				_, text := f.shownPlan(t, w)
				if strings.Contains(text, "The API has an outage") != stopsAPI || !strings.Contains(text, "↻ "+program+" on cp-1") {
					t.Errorf("with %s, want a restart of %s, and an outage is %t:\n%s", nodes, program, stopsAPI, text)
				}
			}
		})
	}
}

func TestPlanKnowsThatTheLastBalancerRestartsAlone(t *testing.T) {
	t.Parallel()
	Test(t, func(t *testing.T, w *World) {
		declare("cp-1 cp-2 cp-3").create(t, w)
		if _, text := declare("cp-1").shownPlan(t, w); !strings.Contains(text, "The API has an outage: its only load balancer restarts") {
			t.Error(text)
		}
	})
}
