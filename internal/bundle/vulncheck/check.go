package vulncheck

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"golang.org/x/mod/module"
)

// Finding is a known vulnerability in one version of a module, with the programs that link an affected function.
type Finding struct {
	ID       string   // GO-2026-1234
	Aliases  []string // CVE-2026-12345, GHSA-…
	Summary  string
	Module   string // "stdlib" for Go's standard library
	Version  string
	Fixed    string   // the version that fixes it; "" if the database knows none
	Programs []string // their names
	Function string   // one affected function that is linked; it can be a type if the database names no functions
	// Accepted is why a release may have the CVE, or nil.
	Accepted *Acceptance
}

// NeedsNewerGo reports whether the CVE is in the standard library, and a newer Go fixes it.
func (f Finding) NeedsNewerGo() bool { return f.Module == stdlib && f.Fixed != "" }

// Checker checks programs against a vulnerability database and a list of accepted vulnerabilities.
type Checker struct {
	Database    Database
	govulncheck string
	accepted    []Acceptance
}

// NewChecker reads the accepted CVEs and opens the database. govulncheck is the path of that program. database is a URL
// such as [DatabaseURL], or [DatabaseModule] with an optional @VERSION, which Go downloads unless it is in the module cache.
// It is an error if the database cannot be read or has no date, or if an acceptance is incomplete or forbidden.
func NewChecker(ctx context.Context, govulncheck, database, acceptedFile string) (*Checker, error) {
	accepted, err := readAcceptances(acceptedFile)
	if err != nil {
		return nil, err
	}
	db, err := openDatabase(ctx, govulncheck, database)
	if err != nil {
		return nil, err
	}
	return &Checker{Database: db, govulncheck: govulncheck, accepted: accepted}, nil
}

// Check runs govulncheck on each program. An error means that the check could not be done, for example because the
// database is empty. [Report.Err] says whether the programs passed.
func (c *Checker) Check(ctx context.Context, programs []Program) (Report, error) {
	r := Report{Database: c.Database}
	for _, p := range programs {
		found, err := c.scan(ctx, p)
		if err != nil {
			return Report{}, fmt.Errorf("check %s: %w", p.Name, err)
		}
		r.Programs = insert(r.Programs, p.Name)
		r.Go = insert(r.Go, p.Go)
		for _, module := range p.unversioned {
			r.Unchecked = insert(r.Unchecked, module+" in "+p.Name)
		}
		for _, f := range found {
			if i := slices.IndexFunc(c.accepted, func(a Acceptance) bool { return a.covers(f, p.Name) }); i >= 0 {
				f.Accepted = &c.accepted[i]
			}
			r.Findings = merge(r.Findings, f)
		}
	}
	slices.SortStableFunc(r.Findings, func(a, b Finding) int {
		return cmp.Or(cmp.Compare(a.Module, b.Module), cmp.Compare(a.ID, b.ID), cmp.Compare(a.Version, b.Version))
	})
	for i, a := range c.accepted {
		if !slices.ContainsFunc(r.Findings, func(f Finding) bool { return f.Accepted == &c.accepted[i] }) {
			r.Unused = append(r.Unused, a)
		}
	}
	return r, nil
}

// merge adds the finding in one program to those in others.
func merge(all []Finding, f Finding) []Finding {
	for i, other := range all {
		if other.ID == f.ID && other.Module == f.Module && other.Version == f.Version && other.Accepted == f.Accepted {
			all[i].Programs = insert(other.Programs, f.Programs[0])
			return all
		}
	}
	return append(all, f)
}

// insert adds name to a sorted list, unless it is there.
func insert(sorted []string, name string) []string {
	i, found := slices.BinarySearch(sorted, name)
	if found {
		return sorted
	}
	return slices.Insert(sorted, i, name)
}

// stdlib is what the database calls Go's standard library.
const stdlib = "stdlib"

// message is one document in govulncheck's JSON output. One field is set.
type message struct {
	Config *struct {
		Modified time.Time `json:"db_last_modified"`
	} `json:"config"`
	Entry   *entry `json:"osv"`
	Finding *struct {
		ID    string `json:"osv"`
		Fixed string `json:"fixed_version"`
		Trace []struct{ Module, Version, Package, Receiver, Function string }
	} `json:"finding"`
}

// entry is the database's description of a CVE.
type entry struct {
	ID, Summary string
	Aliases     []string
	Affected    []struct{ Package struct{ Name string } }
}

// run runs govulncheck. With JSON output, its exit code is 0 even if it finds CVEs.
func run(ctx context.Context, govulncheck string, args ...string) ([]message, error) {
	cmd := exec.CommandContext(ctx, govulncheck, append([]string{"-format=json"}, args...)...)
	var stderr strings.Builder
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("%w: install it with make build/tools/govulncheck", err)
	}
	if err != nil {
		return nil, fmt.Errorf("govulncheck %s: %w\n%s", strings.Join(args, " "), err, stderr.String())
	}
	var messages []message
	for documents := json.NewDecoder(bytes.NewReader(out)); documents.More(); {
		var m message
		if err := documents.Decode(&m); err != nil {
			return nil, fmt.Errorf("output of govulncheck: %w", err)
		}
		messages = append(messages, m)
	}
	return messages, nil
}

// scan returns the CVEs whose functions are linked into p.
func (c *Checker) scan(ctx context.Context, p Program) (found []Finding, err error) {
	input, err := os.CreateTemp("", "vulncheck-*.json")
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, os.Remove(input.Name())) }()
	defer input.Close()
	for _, document := range []any{map[string]string{"name": "govulncheck-extract", "version": "0.1.0"}, p.contents} {
		if err := json.NewEncoder(input).Encode(document); err != nil {
			return nil, err
		}
	}
	messages, err := run(ctx, c.govulncheck, "-db", c.Database.url, "-mode=binary", "-scan=symbol", input.Name())
	if err != nil {
		return nil, err
	}
	// govulncheck prints all entries about the program's modules, also those that are fixed.
	if !slices.ContainsFunc(messages, isAboutStdlib) {
		return nil, fmt.Errorf("database %s has no entry about Go's standard library: it is empty or incomplete",
			c.Database.Name)
	}
	return findings(p.Name, messages)
}

func isAboutStdlib(m message) bool {
	if m.Entry == nil {
		return false
	}
	for _, affected := range m.Entry.Affected {
		if affected.Package.Name == stdlib {
			return true
		}
	}
	return false
}

// findings reads govulncheck's messages. It reports each CVE first by module, then by package, then by function.
// Only the first kind is sure to name the right module: for the others, it takes any module whose path fits.
func findings(program string, messages []message) ([]Finding, error) {
	entries := map[string]entry{}
	var all []Finding
	for _, m := range messages {
		if m.Entry != nil {
			entries[m.Entry.ID] = *m.Entry
		}
		if m.Finding == nil {
			continue
		}
		if len(m.Finding.Trace) == 0 {
			return nil, fmt.Errorf("govulncheck reports %s without a module", m.Finding.ID)
		}
		e, at := entries[m.Finding.ID], m.Finding.Trace[0]
		switch {
		case at.Package == "":
			all = append(all, Finding{ID: m.Finding.ID, Aliases: e.Aliases, Summary: e.Summary,
				Module: at.Module, Version: at.Version, Fixed: m.Finding.Fixed, Programs: []string{program}})
		case at.Function != "":
			f := owner(all, m.Finding.ID, at.Package)
			if f == nil {
				return nil, fmt.Errorf("govulncheck reports %s in package %s, but in none of the modules",
					m.Finding.ID, at.Package)
			}
			function := at.Package + "." + strings.TrimPrefix(at.Receiver+"."+at.Function, ".")
			if f.Function == "" || function < f.Function {
				f.Function = function
			}
		}
	}
	return slices.DeleteFunc(all, func(f Finding) bool { return f.Function == "" }), nil
}

// owner returns the finding with that ID whose module holds the package, or nil.
func owner(all []Finding, id, pkg string) (best *Finding) {
	if host, _, _ := strings.Cut(pkg, "/"); !strings.Contains(host, ".") {
		pkg = stdlib
	}
	for i, f := range all {
		if f.ID == id && strings.HasPrefix(pkg, f.Module) && (best == nil || len(f.Module) > len(best.Module)) {
			best = &all[i]
		}
	}
	return best
}

const (
	// DatabaseURL is the URL of the Go vulnerability database.
	DatabaseURL = "https://vuln.go.dev"
	// DatabaseModule is the Go module that the online database is made from.
	DatabaseModule = "golang.org/x/vulndb"
	// maxAge is how old the last change of a current database can be. The online one changes about every week.
	maxAge = 14 * 24 * time.Hour
)

// Database identifies a Go vulnerability database and the date of its last change.
type Database struct {
	Name string    // its URL, or the module with its version
	Date time.Time // of its last change
	url  string
}

func (d Database) String() string { return d.Name + " of " + d.Date.UTC().Format(time.DateOnly) }

// IsOld reports whether the database last changed more than 14 days before now, and so is probably outdated.
func (d Database) IsOld(now time.Time) bool { return now.Sub(d.Date) > maxAge }

// openDatabase finds the database that source names, and its date. A database without a date is an error.
func openDatabase(ctx context.Context, govulncheck, source string) (Database, error) {
	if path, _, _ := strings.Cut(source, "@"); path == DatabaseModule {
		return downloadDatabase(ctx, source)
	}
	if !strings.Contains(source, "://") {
		return Database{}, fmt.Errorf("database %q: expected a URL, %s or %[2]s@VERSION", source, DatabaseModule)
	}
	messages, err := run(ctx, govulncheck, "-db", source, "-mode=query") // a query about no module
	if err != nil {
		return Database{}, fmt.Errorf("database %s cannot be read. To work offline, add VULNDB=%s: %w",
			source, DatabaseModule, err)
	}
	for _, m := range messages {
		if m.Config != nil && !m.Config.Modified.IsZero() {
			return Database{Name: source, Date: m.Config.Modified, url: source}, nil
		}
	}
	return Database{}, fmt.Errorf("database %s is empty or has no date: use %s, a mirror of it, or %s",
		source, DatabaseURL, DatabaseModule)
}

// downloadDatabase has Go fetch the module, or find it in its cache. The entries in the module have no dates, but
// its version has one.
func downloadDatabase(ctx context.Context, source string) (Database, error) {
	if source == DatabaseModule {
		source += "@latest"
	}
	cmd := exec.CommandContext(ctx, "go", "mod", "download", "-json", source)
	cmd.Dir, cmd.Env = os.TempDir(), append(os.Environ(), "GOFLAGS=", "GOWORK=off") // outside any module
	var stderr strings.Builder
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		return Database{}, fmt.Errorf("go mod download %s: %w\n%s%s", source, err, out, stderr.String())
	}
	var m struct{ Version, Dir string }
	if err := json.Unmarshal(out, &m); err != nil {
		return Database{}, fmt.Errorf("go mod download %s: %w", source, err)
	}
	date, err := module.PseudoVersionTime(m.Version)
	if err != nil {
		return Database{}, fmt.Errorf("date of %s: %w", source, err)
	}
	entries := url.URL{Scheme: "file", Path: filepath.Join(m.Dir, "data", "osv")}
	return Database{Name: DatabaseModule + "@" + m.Version, Date: date, url: entries.String()}, nil
}
