//go:build linux

package main

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/slipway/slipway/internal/base/needtest"
	"github.com/slipway/slipway/internal/lab/labtest"
)

const sampleTests = `//go:build torture

package test

import (
	"os"
	"testing"
)

func TestNew(t *testing.T)     {}
func TestOld(t *testing.T)     { t.Run("part", func(*testing.T) {}) }
func TestPanics(t *testing.T)  { panic("broken") }
func TestSkipped(t *testing.T) { t.Skip("not here") }

func TestRecent(t *testing.T) {
	switch os.Getenv("RECENT") {
	case "fails":
		t.Fail()
	case "edits":
		os.WriteFile("new.txt", nil, 0o644)
	}
}
`

const sampleOverview = `| TestGone | 2026-01-01 00:00 | 111 | aaaaaaa | 1h0m0s |  |  |
| TestOld | 2026-01-02 00:00 | 111 | aaaaaaa | 2h0m0s |  | **failed** |
| TestPanics | 2026-01-03 00:00 | 111 | aaaaaaa | 1m0s | 3m0s |  |
| TestRecent | 2026-01-04 00:00 | 222 | bbbbbbb | 1s |  |  |
| TestSkipped | 2026-01-05 00:00 | 222 | bbbbbbb | 30m0s |  |  |
`

// sample is a source tree with torture tests.
type sample struct {
	t    *testing.T
	root string
}

func newSample(t *testing.T, tests, overview string) sample {
	root := t.TempDir()
	files := map[string]string{".gitignore": "/build\n", "go.mod": "module sample\n", "test/a_test.go": tests, overviewPath: overview}
	for name, text := range files {
		path := filepath.Join(root, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	git := exec.Command("sh", "-c", "git init -q && git add . && git -c user.name=a -c user.email=a@example.com commit -qm first")
	git.Dir = root
	if out, err := git.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	for _, name := range labtest.Variables() {
		t.Setenv(name, "")
	}
	return sample{t, root}
}

// run fails the test unless just the wanted tests run, and the error contains wantErr, or is nil for "".
func (s sample) run(pattern string, budget time.Duration, wantErr string, want ...string) {
	s.t.Helper()
	var out strings.Builder
	r := runner{root: s.root, binary: "build/torture.test", pattern: pattern, budget: budget, processors: 2, out: &out}
	err := r.run(s.t.Context())
	var ran []string
	for _, m := range regexp.MustCompile(`(?m)^(\w+): === RUN +\w+$`).FindAllStringSubmatch(out.String(), -1) {
		ran = append(ran, m[1])
	}
	slices.Sort(ran)
	if !slices.Equal(ran, want) || (err == nil) != (wantErr == "") || err != nil && !strings.Contains(err.Error(), wantErr) {
		s.t.Fatalf("ran %q with the error %v, want %q and %q\n%s", ran, err, want, wantErr, &out)
	}
}

// page fails the test unless the overview begins with the first line, and has the others.
func (s sample) page(want ...string) {
	s.t.Helper()
	text, err := os.ReadFile(filepath.Join(s.root, overviewPath))
	if err != nil {
		s.t.Fatal(err)
	}
	wildcards := strings.NewReplacer("NOW", `20\S+ \S+`, "HEX", `[0-9a-f]{7,}`, "TIME", `\w*`)
	if !regexp.MustCompile(`(?s)^` + wildcards.Replace(strings.ReplaceAll(regexp.QuoteMeta(strings.Join(want, "\n")), "\n", ".*"))).Match(text) {
		s.t.Fatalf("the overview is\n%swant\n%s", text, strings.Join(want, "\n"))
	}
}

// fix changes the code, and records what that can affect.
func (s sample) fix(affects string) {
	s.t.Helper()
	from, fromErr := labtest.Version(s.root)
	writeErr := os.WriteFile(filepath.Join(s.root, "fix.txt"), nil, 0o644)
	to, toErr := labtest.Version(s.root)
	section := labtest.Fixes{{From: from, To: to, Commit: "ccccccc", Affects: regexp.MustCompile(affects)}}.Section()
	pageErr := os.WriteFile(filepath.Join(s.root, labtest.QualifyPage), []byte(section), 0o644)
	if err := errors.Join(fromErr, writeErr, toErr, pageErr); err != nil {
		s.t.Fatal(err)
	}
}

func TestRunner(t *testing.T) {
	s := newSample(t, sampleTests, sampleOverview)

	// The test of two hours does not fit. The panic ends only its own test.
	s.run("", time.Hour, "failed: TestPanics", "TestNew", "TestPanics", "TestRecent", "TestSkipped")
	first := []string{
		"# 2 of 5 torture tests have passed on the current code, version HEX",
		"The last passes of 4 tests took 121 minutes in total.",
		"| TestNew | NOW | HEX | HEX | TIME | TIME |  |",
		"| TestOld | 2026-01-02 00:00 | 111 | aaaaaaa | 2h0m0s |  | **failed** |",
		"| TestPanics | 2026-01-03 00:00 | 111 | aaaaaaa | 1m0s | 3m0s | **failed** |",
		"| TestRecent | NOW | HEX | HEX | TIME | TIME |  |",
		"| TestSkipped | 2026-01-05 00:00 | 222 | bbbbbbb | 30m0s |  | skipped |",
		"| NOW | TestPanics | HEX | HEX |",
	}
	s.page(first...)

	// Neither a subtest nor a run with a variable is the usual test.
	s.run("Old/part", 0, "", "TestOld")
	t.Setenv("DOCTOR_FAULTS", "a|b")
	s.run("Old", 0, "", "TestOld")
	s.page(first...)

	// A failure takes a pass back.
	t.Setenv("RECENT", "fails")
	s.run("Recent", 0, "failed: TestRecent", "TestRecent")
	s.page("# 1 of 5", "| NOW | TestRecent DOCTOR_FAULTS=a&#124;b | HEX | HEX |")

	// The next run continues.
	t.Setenv("DOCTOR_FAULTS", "")
	t.Setenv("RECENT", "")
	s.run("", 0, "failed: TestPanics", "TestOld", "TestPanics", "TestRecent", "TestSkipped")
	s.page("# 3 of 5", "| NOW | TestPanics |", "| NOW | TestRecent ", "| NOW | TestPanics |")

	// A fix leaves the passes of the tests that it cannot affect.
	s.fix("TestNew|TestO")
	s.run("", 0, "failed: TestPanics", "TestNew", "TestPanics", "TestSkipped")
	s.page("# 3 of 5")

	// A change ends the run, and no pass counts for the new code.
	t.Setenv("RECENT", "edits")
	s.run("Recent", 0, "the code has changed", "TestRecent")
	s.run("", time.Nanosecond, "")
	s.page("# 0 of 5")

	s.run("Misspelt", 0, "no torture test matches")
}

// Each test has a file while it runs. The two that wait pass only together, and the others only alone.
const overlappingTests = `//go:build torture

package test

import (
	"os"
	"path/filepath"
	"testing"
	"time"
)

func runs(t *testing.T, with string) {
	os.WriteFile("../build/runs-"+t.Name(), nil, 0o644)
	defer os.Rename("../build/runs-"+t.Name(), "../build/ended-"+t.Name())
	for i := 0; with != ""; i++ {
		if found, _ := filepath.Glob("../build/*-" + with); len(found) > 0 {
			return
		}
		if i == 6000 {
			t.Fatal("it runs without", with)
		}
		time.Sleep(10 * time.Millisecond)
	}
	if found, _ := filepath.Glob("../build/runs-*"); len(found) > 1 {
		t.Fatal("these run together:", found)
	}
}

func TestWaits(t *testing.T)    { runs(t, "TestWaitsToo") }
func TestWorks(t *testing.T)    { runs(t, "") }
func TestWaitsToo(t *testing.T) { runs(t, "TestWaits") }
`

func TestWaitingTestsOverlap(t *testing.T) {
	s := newSample(t, overlappingTests, `| TestWaits | 2026-01-01 00:00 | 111 | aaaaaaa | 10m0s | 4m0s |  |
| TestWorks | 2026-01-02 00:00 | 111 | aaaaaaa | 10m0s | 12m0s |  |
| TestWaitsToo | 2026-01-03 00:00 | 111 | aaaaaaa | 1m0s | 30s |  |
`)
	s.run("", 0, "", "TestWaits", "TestWaitsToo", "TestWorks")
}

func TestMayStart(t *testing.T) {
	waits, works := row{took: time.Minute, processor: 39 * time.Second}, row{took: time.Minute, processor: 41 * time.Second}
	unmeasured := row{took: time.Minute}
	for name, c := range map[string]struct {
		test    row
		running []row
		want    bool
	}{
		"alone":                    {works, nil, true},
		"both wait":                {waits, []row{waits}, true},
		"it works":                 {works, []row{waits}, false},
		"the other works":          {waits, []row{works}, false},
		"it was not measured":      {unmeasured, []row{waits}, false},
		"two others run, and wait": {waits, []row{waits, waits}, false},
	} {
		if got := (&runner{processors: 2}).mayStart(c.test, c.running); got != c.want {
			t.Errorf("%s: %t, want %t", name, got, c.want)
		}
	}
}

// Like a machine of a lab, the process leaves its parent, and ends by SIGKILL. The kernel sends that after a second of
// processor time.
func TestProcessorTimeOfOrphans(t *testing.T) {
	needtest.Root(t, "count processor time")
	used, err := processorTime(func() {
		if out, err := exec.Command("sh", "-c", "(ulimit -t 1; while :; do :; done) &").CombinedOutput(); err != nil {
			t.Errorf("%v\n%s", err, out)
		}
	})
	if err != nil || used < time.Second/2 {
		t.Errorf("counted %s (%v), want about a second", used, err)
	}
}

// TestOverviewCanBeRead guards the committed page against a wrong merge.
func TestOverviewCanBeRead(t *testing.T) {
	page := overview{path: filepath.Join("..", "..", overviewPath)}
	if err := page.read([]string{"TestUpgrade"}); err != nil || page.rows["TestUpgrade"].passed.IsZero() {
		t.Errorf("%+v, %v", page.rows, err)
	}
}
