//go:build linux

package main

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strings"

	"github.com/slipway/slipway/internal/base/durable"
)

const pagePath = "docs/results/qualify.md"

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
	path     string
	version  string // of the current code
	parts    []part
	attempts []attempt // oldest first
}

// attempt is one row of the page.
type attempt struct{ part, began, version, commit, took, result string }

// state returns the result of the last attempt at a part on the current code.
func (p *page) state(of part) string {
	for _, a := range slices.Backward(p.attempts) {
		if a.part == of.name && a.version == p.version {
			return a.result
		}
	}
	return notRun
}

// read loads the attempts. The page need not exist.
func (p *page) read() error {
	text, err := os.ReadFile(p.path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	_, rows, found := strings.Cut(string(text), attemptsHead)
	if !found {
		return fmt.Errorf("%s has no table of attempts: restore it with git", p.path)
	}
	for row := range strings.Lines(rows) {
		cells := strings.Split(strings.Trim(row, "| \n"), " | ")
		if len(cells) != 6 {
			return fmt.Errorf("%s: the attempt %q has %d columns, expected 6: correct the line", p.path, row, len(cells))
		}
		p.attempts = append(p.attempts, attempt{cells[0], cells[1], cells[2], cells[3], cells[4], cells[5]})
	}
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
campaign, the CIS checks, and a release that is installed from its package. The benchmarks write their figures to pages of their own.

| part | command | on the current code |
|---|---|---|
%s%s`, done, len(p.parts), p.version, rows, attemptsHead)
	for _, a := range p.attempts {
		text += "| " + strings.Join([]string{a.part, a.began, a.version, a.commit, a.took, a.result}, " | ") + " |\n"
	}
	return durable.WriteFile(p.path, []byte(text), 0o644)
}
