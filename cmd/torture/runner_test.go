package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"
)

const sampleTests = `//go:build torture

package test

import "testing"

func TestNew(t *testing.T)     {}
func TestOld(t *testing.T)     { t.Run("part", func(*testing.T) {}) }
func TestPanics(t *testing.T)  { panic("broken") }
func TestRecent(t *testing.T)  {}
func TestSkipped(t *testing.T) { t.Skip("not here") }
`

const sampleOverview = `| TestGone | 2026-01-01 00:00 | aaaaaaa | 1s |  |
| TestOld | 2026-01-02 00:00 | aaaaaaa | 2h0m0s | **2026-01-05 00:00, ccccccc** |
| TestPanics | 2026-01-03 00:00 | aaaaaaa | 1s |  |
| TestRecent | 2026-01-04 00:00 | bbbbbbb | 1s |  |
`

func TestRunner(t *testing.T) {
	root := t.TempDir()
	for name, text := range map[string]string{"go.mod": "module sample\n", "test/a_test.go": sampleTests, overviewPath: sampleOverview} {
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
	for _, name := range variables {
		t.Setenv(name, "")
	}
	run := func(pattern string, budget time.Duration, want ...string) error {
		t.Helper()
		var out strings.Builder
		err := runner{root: root, binary: "torture.test", pattern: pattern, budget: budget, out: &out}.run(t.Context())
		var ran []string
		for _, m := range regexp.MustCompile(`(?m)^=== RUN +(\w+)$`).FindAllStringSubmatch(out.String(), -1) {
			ran = append(ran, m[1])
		}
		if !slices.Equal(ran, want) {
			t.Fatalf("ran %q, want %q: %v\n%s", ran, want, err, &out)
		}
		return err
	}
	page := func(want ...string) {
		t.Helper()
		text, err := os.ReadFile(filepath.Join(root, overviewPath))
		rows := strings.TrimPrefix(string(text), overviewHeader)
		pattern := strings.NewReplacer("NOW", `20\S+ \S+`, "HEAD", `[0-9a-f]{7,}`, "TOOK", `\d+s`).Replace(regexp.QuoteMeta(strings.Join(want, "\n")))
		if err != nil || !regexp.MustCompile("^"+pattern+"\n$").MatchString(rows) {
			t.Fatalf("the overview has (%v)\n%swant\n%s", err, rows, strings.Join(want, "\n"))
		}
	}

	// The test of two hours does not fit. The panic ends only its own test.
	if err := run("", time.Hour, "TestNew", "TestSkipped", "TestPanics", "TestRecent"); err == nil || !strings.HasSuffix(err.Error(), ": TestPanics") {
		t.Errorf("the error is %v", err)
	}
	rows := []string{
		"| TestNew | NOW | HEAD | TOOK |  |",
		"| TestOld | 2026-01-02 00:00 | aaaaaaa | 2h0m0s | **2026-01-05 00:00, ccccccc** |",
		"| TestPanics | 2026-01-03 00:00 | aaaaaaa | 1s | **NOW, HEAD** |",
		"| TestRecent | NOW | HEAD | TOOK |  |",
		"| TestSkipped | not recorded |  |  |  |",
	}
	page(rows...)

	// A subtest is not the whole test.
	if err := run("Old/part", 0, "TestOld"); err != nil {
		t.Error(err)
	}
	page(rows...)

	t.Setenv("DOCTOR_FAULTS", "a|b")
	if err := run("Old", 0, "TestOld"); err != nil {
		t.Error(err)
	}
	rows[1] = "| TestOld | NOW | HEAD, DOCTOR_FAULTS=a&#124;b | TOOK |  |"
	page(rows...)

	if err := run("Misspelt", 0); err == nil {
		t.Error("a pattern that matches no test is accepted")
	}
}

// TestOverviewCanBeRead guards the committed page against a wrong merge.
func TestOverviewCanBeRead(t *testing.T) {
	page, err := readOverview(filepath.Join("..", "..", overviewPath), []string{"TestUpgrade"})
	if err != nil || page.rows["TestUpgrade"].passed.IsZero() {
		t.Errorf("%+v, %v", page.rows, err)
	}
}
