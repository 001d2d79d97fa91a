//go:build linux

package main

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/slipway/slipway/internal/base/durable"
	"github.com/slipway/slipway/internal/lab/labtest"
)

// The results of an attempt, and the state of a part without one.
const (
	passed      = "passed"
	failed      = "**failed**"
	interrupted = "interrupted"
	notRun      = "not run"
)

const attemptsHead = `
## Every attempt

| part | began | version | commit | took | result |
|---|---|---|---|---|---|
`

// page is the page of results. It is also the only record of earlier runs.
type page struct {
	root     string // of the source tree
	version  string // of the current code
	parts    []part
	attempts []attempt // oldest first
	fixes    labtest.Fixes
	written  string // the version for which the page was last written
}

// attempt is one row of the page.
type attempt struct{ part, began, version, commit, took, result string }

// state returns the result of the last attempt at a part that counts for the current code.
func (p *page) state(of part) string {
	for _, a := range slices.Backward(p.attempts) {
		if a.part == of.name && p.fixes.Counts(a.part, a.version, p.version) {
			return a.result
		}
	}
	return notRun
}

// read loads the attempts and the fixes. The page need not exist.
func (p *page) read() error {
	text, err := os.ReadFile(filepath.Join(p.root, labtest.QualifyPage))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	if p.fixes, err = labtest.ReadFixes(p.root); err != nil {
		return err
	}
	title, _, _ := strings.Cut(string(text), "\n")
	_, p.written, _ = strings.Cut(title, ", version ")
	_, rows, found := strings.Cut(strings.TrimSuffix(string(text), p.fixes.Section()), attemptsHead)
	if !found {
		return fmt.Errorf("%s has no table of attempts: restore it with git", labtest.QualifyPage)
	}
	for row := range strings.Lines(rows) {
		cells := strings.Split(strings.Trim(row, "| \n"), " | ")
		if len(cells) != 6 {
			return fmt.Errorf("%s: the attempt %q has %d columns, expected 6: correct the line", labtest.QualifyPage, row, len(cells))
		}
		p.attempts = append(p.attempts, attempt{cells[0], cells[1], cells[2], cells[3], cells[4], cells[5]})
	}
	return nil
}

// addFix records that the code has changed since the page was written, and that this can affect only what the regular
// expression matches. If the page has that fix, it adds the expression.
func (p *page) addFix(affects string) error {
	matcher, err := regexp.Compile(affects)
	if err != nil {
		return fmt.Errorf("AFFECTS: %w", err)
	}
	if last := len(p.fixes) - 1; last >= 0 && p.fixes[last].To == p.version {
		if before := p.fixes[last].Affects.String(); !strings.HasSuffix("|"+before, "|"+affects) {
			p.fixes[last].Affects, err = regexp.Compile(before + "|" + affects)
		}
		return err
	}
	if p.written == "" || p.written == p.version {
		return errors.New("AFFECTS: the code has not changed since the last run: leave AFFECTS out")
	}
	commit, err := labtest.Commit(p.root)
	if err != nil {
		return err
	}
	p.fixes = append(p.fixes, labtest.Fix{From: p.written, To: p.version, Commit: commit, Affects: matcher})
	return nil
}

func (p *page) write() error {
	var rows string
	done := 0
	for _, part := range p.parts {
		rows += fmt.Sprintf("| %s | `%s` | %s |\n", part.name, part.command, p.state(part))
		if p.state(part) == passed {
			done++
		}
	}
	text := fmt.Sprintf(`# %d of %d parts have passed on the current code, version %s

`+"`make qualify`"+` writes this page. Dates are UTC. The [torture tests](torture-overview.md) include the search for dead ends, the random
campaign, the CIS checks, and a release that is installed from its package. Their page lists their failures. The benchmarks write their figures to pages of their own.

| part | command | on the current code |
|---|---|---|
%s%s`, done, len(p.parts), p.version, rows, attemptsHead)
	for _, a := range p.attempts {
		text += "| " + strings.Join([]string{a.part, a.began, a.version, a.commit, a.took, a.result}, " | ") + " |\n"
	}
	return durable.WriteFile(filepath.Join(p.root, labtest.QualifyPage), []byte(text+p.fixes.Section()), 0o644)
}
