package vulncheck

import (
	"errors"
	"fmt"
	"slices"
	"strings"
)

// Report is the result of [Checker.Check].
type Report struct {
	Database  Database
	Programs  []string // the names of all that were checked
	Go        []string // the releases of Go that compiled them
	Findings  []Finding
	Unchecked []string     // "MODULE in PROGRAM", for modules that a directory or a fork replaces
	Unused    []Acceptance // they match no finding
}

// Err returns nil if every module was checked and every finding is accepted. Otherwise it says what to do.
func (r Report) Err() error {
	var inGo, others int
	for _, f := range r.Findings {
		switch {
		case f.NeedsNewerGo():
			inGo++
		case f.Accepted == nil:
			others++
		}
	}
	var problems []error
	if inGo > 0 {
		problems = append(problems, fmt.Errorf("findings that a newer Go fixes: %d. They cannot be accepted: pin that Go as distro/README.md says, and build again", inGo))
	}
	if others > 0 {
		problems = append(problems, fmt.Errorf("findings that are not accepted: %d. Raise the module in distro/minimums.txt and run make pin, or give a reason in %s", others, AcceptedFile))
	}
	if len(r.Unchecked) > 0 {
		problems = append(problems, fmt.Errorf("modules that cannot be checked: %d. Use upstream's module, not a directory or a fork. "+
			"A renamed main package needs a row in internal/bundle/vulncheck/renamed.go", len(r.Unchecked)))
	}
	return errors.Join(problems...)
}

// WithoutGoFindings returns a copy of the report without the findings that a newer Go release fixes.
func (r Report) WithoutGoFindings() Report {
	r.Findings = slices.DeleteFunc(slices.Clone(r.Findings), Finding.NeedsNewerGo)
	return r
}

// Markdown formats the report as Markdown with level 3 headings, for a terminal or for release notes.
func (r Report) Markdown() string {
	var out strings.Builder
	fmt.Fprintf(&out, "- Database: %s\n- Programs: %s\n- Compiled with: %s\n",
		r.Database, strings.Join(r.Programs, ", "), strings.Join(r.Go, ", "))
	var accepted, open, unused []string
	for _, f := range r.Findings {
		if f.Accepted == nil {
			open = append(open, f.describe())
		} else {
			accepted = append(accepted, f.describe())
		}
	}
	for _, a := range r.Unused {
		unused = append(unused, a.ID+" in "+a.Module)
	}
	for _, section := range []struct {
		title string
		items []string
	}{{"Accepted", accepted}, {"Not accepted", open}, {"Not checked", r.Unchecked}, {"Acceptances that match nothing here", unused}} {
		if len(section.items) > 0 {
			fmt.Fprintf(&out, "\n### %s\n\n- %s\n", section.title, strings.Join(section.items, "\n- "))
		}
	}
	if len(r.Findings) == 0 {
		out.WriteString("\ngovulncheck found no known flaw.\n")
	}
	return out.String()
}

func (f Finding) describe() string {
	fix := "no fixed version"
	if f.Fixed != "" {
		fix = "fixed in " + f.Fixed
	}
	text := fmt.Sprintf("%s: %s\n  %s %s, %s. In %s, for example `%s`.", strings.Join(append([]string{f.ID}, f.Aliases...), ", "), f.Summary,
		f.Module, f.Version, fix, strings.Join(f.Programs, ", "), f.Function)
	if f.Accepted != nil {
		text += fmt.Sprintf("\n  Accepted on %s: %s", f.Accepted.Date, strings.Join(strings.Fields(f.Accepted.Reason), " "))
	}
	return text
}
