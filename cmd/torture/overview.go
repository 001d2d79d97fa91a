//go:build linux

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
	"github.com/slipway/slipway/internal/lab/labtest"
)

const overviewPath = "docs/results/torture-overview.md"

const overviewHeader = `# %s

` + "`make torture`" + ` writes this page. The current code is the version that it last tested. Dates are UTC.
A pass on an older version counts if no [later fix](qualify.md) can affect that test. test/README.md says how to continue a run.

%s

| test | last passed | version | commit | took | processor time | since then |
|---|---|---|---|---|---|---|
`

const failuresHead = `
## Every failure

| began | test | version | commit |
|---|---|---|---|
`

const (
	timeLayout  = "2006-01-02 15:04"
	notRecorded = "not recorded"
	skipped     = "skipped"
)

// overview is the page of results. The page is also the only record of earlier runs.
type overview struct {
	path     string
	version  string         // of the current code
	commit   string         // of the current code
	rows     map[string]row // by name
	failures string         // the rows of their table, oldest first
	fixes    labtest.Fixes
}

// row is what is known of one test: its last pass, and whether it has failed or was skipped since.
type row struct {
	name      string
	passed    time.Time // zero if no pass is recorded
	version   string
	commit    string
	took      time.Duration
	processor time.Duration // 0 if it was not measured
	since     string        // empty if the last run has passed
}

// read fills the overview from its page, which need not exist. It makes one row for each of tests, and none for tests
// that are gone.
func (o *overview) read(tests []string) error {
	o.rows = map[string]row{}
	for _, name := range tests {
		o.rows[name] = row{name: name}
	}
	text, err := os.ReadFile(o.path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	_, o.failures, _ = strings.Cut(string(text), failuresHead)
	for i, line := range strings.Split(string(text), "\n") {
		if !strings.HasPrefix(line, "| Test") {
			continue
		}
		r, err := parseRow(line)
		if err != nil {
			return fmt.Errorf("%s line %d: %w: correct the line, or delete it", o.path, i+1, err)
		}
		if _, exists := o.rows[r.name]; exists {
			o.rows[r.name] = r
		}
	}
	return nil
}

func parseRow(line string) (r row, err error) {
	cells := strings.Split(strings.TrimSuffix(strings.TrimPrefix(line, "| "), " |"), " | ")
	if len(cells) != 7 {
		return row{}, fmt.Errorf("%d columns, expected 7", len(cells))
	}
	r = row{name: cells[0], version: cells[2], commit: cells[3], since: cells[6]}
	if cells[1] == notRecorded {
		return r, nil
	}
	if r.passed, err = time.Parse(timeLayout, cells[1]); err != nil {
		return row{}, err
	}
	if r.took, err = time.ParseDuration(cells[4]); err != nil {
		return row{}, err
	}
	r.processor, err = time.ParseDuration(cmp.Or(cells[5], "0"))
	return r, err
}

func (r row) String() string {
	passed, took, processor := notRecorded, "", ""
	if !r.passed.IsZero() {
		passed, took = r.passed.UTC().Format(timeLayout), r.took.Round(time.Second).String()
	}
	if r.processor > 0 {
		processor = max(r.processor.Round(time.Second), time.Second).String()
	}
	return "| " + strings.Join([]string{r.name, passed, r.version, r.commit, took, processor, r.since}, " | ") + " |"
}

// mostlyWaits reports whether the test is known to use less than a third of the processors. Two such tests leave room
// for each other's peaks.
func (r row) mostlyWaits(processors int) bool {
	return r.processor > 0 && r.processor < r.took*time.Duration(processors)/3
}

// hasPassed reports whether the last run of the test has passed, and counts for the current code.
func (o *overview) hasPassed(r row) bool {
	return r.since == "" && o.fixes.Counts(r.name, r.version, o.version)
}

// oldestFirst returns the rows in the order in which their tests should run.
func (o *overview) oldestFirst() []row {
	return slices.SortedFunc(maps.Values(o.rows), func(a, b row) int {
		return cmp.Or(a.passed.Compare(b.passed), cmp.Compare(a.name, b.name))
	})
}

// record notes a run. A failure or a skip keeps the last pass. A failure is listed for good, with the variables
// that were set.
func (o *overview) record(run result, settings []string) {
	r := o.rows[run.name]
	switch run.outcome {
	case pass:
		r = row{name: run.name, passed: run.began, version: o.version, commit: o.commit, took: run.took, processor: run.processor}
	case skip:
		r.since = skipped
	case fail:
		r.since = "**failed**"
		test := strings.NewReplacer("|", "&#124;", "\n", " ").Replace(strings.Join(append([]string{run.name}, settings...), " "))
		o.failures += fmt.Sprintf("| %s | %s | %s | %s |\n", run.began.UTC().Format(timeLayout), test, o.version, o.commit)
	}
	o.rows[run.name] = r
}

// progress returns the first line of the page.
func (o *overview) progress() string {
	passed := 0
	for _, r := range o.rows {
		if o.hasPassed(r) {
			passed++
		}
	}
	return fmt.Sprintf("%d of %d torture tests have passed on the current code, version %s", passed, len(o.rows), o.version)
}

// sums describes the recorded times of the tests that are not skipped.
func (o *overview) sums() string {
	var took, processor time.Duration
	var timed, measured int
	for _, r := range o.rows {
		if r.passed.IsZero() || r.since == skipped {
			continue
		}
		took += r.took
		timed++
		if r.processor > 0 {
			processor += r.processor
			measured++
		}
	}
	return fmt.Sprintf("The last passes of %d tests took %.0f minutes in total. Processor time is known for %d of them: %.0f minutes.",
		timed, took.Minutes(), measured, processor.Minutes())
}

// write replaces the page. The rows are sorted by name, so that a test changes only its own row.
func (o *overview) write() error {
	text := fmt.Sprintf(overviewHeader, o.progress(), o.sums())
	for _, name := range slices.Sorted(maps.Keys(o.rows)) {
		text += o.rows[name].String() + "\n"
	}
	if o.failures != "" {
		text += failuresHead + o.failures
	}
	return durable.WriteFile(o.path, []byte(text), 0o644)
}
