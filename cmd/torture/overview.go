package main

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/slipway/slipway/internal/base/durable"
)

const overviewPath = "docs/results/torture-overview.md"

const overviewHeader = `# Torture: when each test last passed

` + "`make torture`" + ` writes this page after each test. It starts with the tests that passed longest ago. Times are UTC.
[test/README.md](../../test/README.md) says what the tests do.

| test | last passed | commit | took | failed since |
|---|---|---|---|---|
`

const (
	timeLayout  = "2006-01-02 15:04"
	notRecorded = "not recorded"
)

// overview is the page of results. The page is also the only record of earlier runs.
type overview struct {
	path string
	rows map[string]row // by name
}

// row is what is known of one test.
type row struct {
	name    string
	passed  time.Time     // zero if no pass is recorded
	commit  string        // of that run, with the variables that were set
	took    time.Duration // of that run
	failure string        // time and commit of a later run that failed
}

// readOverview reads the page, which need not exist. The result has one row for each of tests, and none for tests that are gone.
func readOverview(path string, tests []string) (overview, error) {
	page := overview{path, map[string]row{}}
	for _, name := range tests {
		page.rows[name] = row{name: name}
	}
	text, err := os.ReadFile(path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return overview{}, err
	}
	for i, line := range strings.Split(string(text), "\n") {
		if !strings.HasPrefix(line, "| Test") {
			continue
		}
		r, err := parseRow(line)
		if err != nil {
			return overview{}, fmt.Errorf("%s line %d: %w: correct the line, or delete it", path, i+1, err)
		}
		if _, exists := page.rows[r.name]; exists {
			page.rows[r.name] = r
		}
	}
	return page, nil
}

func parseRow(line string) (r row, err error) {
	cells := strings.Split(strings.TrimSuffix(strings.TrimPrefix(line, "| "), " |"), " | ")
	if len(cells) != 5 {
		return row{}, fmt.Errorf("%d columns, expected 5", len(cells))
	}
	r = row{name: cells[0], commit: cells[2], failure: cells[4]}
	if cells[1] == notRecorded {
		return r, nil
	}
	if r.passed, err = time.Parse(timeLayout, cells[1]); err != nil {
		return row{}, err
	}
	r.took, err = time.ParseDuration(cells[3])
	return r, err
}

func (r row) String() string {
	passed, took := notRecorded, ""
	if !r.passed.IsZero() {
		passed, took = r.passed.UTC().Format(timeLayout), r.took.Round(time.Second).String()
	}
	return "| " + strings.Join([]string{r.name, passed, r.commit, took, r.failure}, " | ") + " |"
}

// oldestFirst returns the rows in the order in which their tests should run.
func (o overview) oldestFirst() []row {
	return slices.SortedFunc(maps.Values(o.rows), func(a, b row) int {
		return cmp.Or(a.passed.Compare(b.passed), cmp.Compare(a.name, b.name))
	})
}

// record notes a run. A failure keeps the last pass, and a pass clears the failure.
func (o overview) record(name string, passed bool, at time.Time, took time.Duration, commit string) {
	commit = strings.NewReplacer("|", "&#124;", "\n", " ").Replace(commit)
	r := o.rows[name]
	r.failure = "**" + at.UTC().Format(timeLayout) + ", " + commit + "**"
	if passed {
		r = row{name: name, passed: at, commit: commit, took: took}
	}
	o.rows[name] = r
}

// write replaces the page. The rows are sorted by name, so that a run changes only its own line.
func (o overview) write() error {
	text := overviewHeader
	for _, name := range slices.Sorted(maps.Keys(o.rows)) {
		text += o.rows[name].String() + "\n"
	}
	return durable.WriteFile(o.path, []byte(text), 0o644)
}
