package labtest

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// QualifyPage is the page of make qualify, relative to the source tree. It is the only record of the [Fixes].
const QualifyPage = "docs/results/qualify.md"

const fixesHead = `
## Fixes during the run

A pass from before a fix still counts, unless the fix can affect that part or torture test. The parts "test" and "torture" always run again.

| from version | to version | commit | can affect |
|---|---|---|---|
`

// Fix is a change of the code after which only some tests must run again.
type Fix struct {
	From, To string // as from [Version]
	Commit   string
	Affects  *regexp.Regexp // must match the whole name of a torture test, or of a part of make qualify
}

// Fixes lists fixes, oldest first.
type Fixes []Fix

// ReadFixes reads the fixes from [QualifyPage] below root. The page need not exist.
func ReadFixes(root string) (fixes Fixes, _ error) {
	text, err := os.ReadFile(filepath.Join(root, QualifyPage))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	_, table, _ := strings.Cut(string(text), fixesHead)
	for row := range strings.Lines(table) {
		cells := strings.Split(strings.Trim(row, "| \n"), " | ")
		if len(cells) != 4 {
			return nil, fmt.Errorf("%s: the fix %q has %d columns, expected 4: correct the line", QualifyPage, row, len(cells))
		}
		affects, err := regexp.Compile(strings.ReplaceAll(strings.Trim(cells[3], "`"), `\|`, "|"))
		if err != nil {
			return nil, fmt.Errorf("%s: the fix %q: %w: correct the line", QualifyPage, row, err)
		}
		fixes = append(fixes, Fix{From: cells[0], To: cells[1], Commit: cells[2], Affects: affects})
	}
	return fixes, nil
}

// Section returns the end of [QualifyPage], which lists the fixes. It is "" if there are none.
func (fixes Fixes) Section() string {
	if len(fixes) == 0 {
		return ""
	}
	text := fixesHead
	for _, f := range fixes {
		text += fmt.Sprintf("| %s | %s | %s | `%s` |\n", f.From, f.To, f.Commit, strings.ReplaceAll(f.Affects.String(), "|", `\|`))
	}
	return text
}

// Counts reports whether a result of the named test on version also holds for the current version. It does if both are
// the same, or if only fixes that cannot affect the test lie between them.
func (fixes Fixes) Counts(name, version, current string) bool {
	for _, f := range slices.Backward(fixes) {
		if version != current && f.To == current && !f.CanAffect(name) {
			current = f.From
		}
	}
	return version == current
}

// CanAffect reports whether the named test must run again after the fix. "torture" stands for all torture tests,
// and "bench" for all benchmarks.
func (f Fix) CanAffect(name string) bool {
	whole := regexp.MustCompile(`^(?:` + f.Affects.String() + `)$`)
	return name == "test" || name == "torture" || whole.MatchString(name) || whole.MatchString(Group(name))
}

// Group returns "bench" for the name of a benchmark, and "torture" for that of any other Go test. It returns other
// names unchanged.
func Group(name string) string {
	switch {
	case strings.HasPrefix(name, "TestBench"):
		return "bench"
	case strings.HasPrefix(name, "Test"):
		return "torture"
	}
	return name
}
