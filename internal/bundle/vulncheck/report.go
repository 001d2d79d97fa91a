package vulncheck

import (
	"errors"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"time"

	"sigs.k8s.io/yaml"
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
			"A renamed main package needs a row in internal/bundle/vulncheck/program.go", len(r.Unchecked)))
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
		out.WriteString("\ngovulncheck found no known CVE.\n")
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

// AcceptedFile is the path of the list of accepted vulnerabilities, relative to the root of the source tree.
const AcceptedFile = "distro/accepted-cves.yaml"

// http2Crash is CVE-2026-97032. Anybody who reaches a kubelet's port can use it, so it is never accepted.
const http2Crash = "GO-2026-6617"

// Acceptance is an entry in [AcceptedFile]. It allows one vulnerability of one module in the named programs.
type Acceptance struct {
	ID       string   `json:"id"`
	Module   string   `json:"module"`
	Programs []string `json:"programs"`
	Date     string   `json:"date"` // of the decision: 2026-01-31
	Reason   string   `json:"reason"`
}

var vulnerabilityID = regexp.MustCompile(`^GO-\d{4}-\d{4,}$`)

func readAcceptances(path string) ([]Acceptance, error) {
	text, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	var all []Acceptance
	if err := yaml.UnmarshalStrict(text, &all); err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	for i, a := range all {
		if err := a.validate(); err != nil {
			return nil, fmt.Errorf("%s: entry %d (%s): %w", path, i+1, a.ID, err)
		}
	}
	return all, nil
}

func (a Acceptance) validate() error {
	switch {
	case !vulnerabilityID.MatchString(a.ID):
		return errors.New("id: expected the ID that vulncheck shows, such as GO-2026-1234")
	case a.ID == http2Crash:
		return errors.New("no release may accept CVE-2026-97032: use a newer Go and golang.org/x/net")
	case a.Module == "" || len(a.Programs) == 0:
		return errors.New("expected the module and the programs that vulncheck shows")
	case strings.TrimSpace(a.Reason) == "":
		return errors.New("expected a reason: say why the CVE does no harm")
	}
	if _, err := time.Parse(time.DateOnly, a.Date); err != nil {
		return fmt.Errorf("date %q: expected the day of the decision, such as 2026-01-31", a.Date)
	}
	return nil
}

// covers reports whether a accepts f in that program. Nothing accepts a CVE that a newer Go fixes.
func (a Acceptance) covers(f Finding, program string) bool {
	return a.ID == f.ID && a.Module == f.Module && slices.Contains(a.Programs, program) && !f.NeedsNewerGo()
}
