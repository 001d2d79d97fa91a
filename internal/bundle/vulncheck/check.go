package vulncheck

import (
	"cmp"
	"context"
	"fmt"
	"slices"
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
	// Accepted is why a release may have the flaw, or nil.
	Accepted *Acceptance
}

// NeedsNewerGo reports whether the flaw is in the standard library, and a newer Go fixes it.
func (f Finding) NeedsNewerGo() bool { return f.Module == stdlib && f.Fixed != "" }

// Checker checks programs against a vulnerability database and a list of accepted vulnerabilities.
type Checker struct {
	Database    Database
	govulncheck string
	accepted    []Acceptance
}

// NewChecker reads the accepted flaws and opens the database. govulncheck is the path of that program. database is a URL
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
