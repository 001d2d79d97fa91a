package vulncheck

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"slices"
	"strings"
	"time"
)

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

// entry is the database's description of a flaw.
type entry struct {
	ID, Summary string
	Aliases     []string
	Affected    []struct{ Package struct{ Name string } }
}

// run runs govulncheck. With JSON output, its exit code is 0 even if it finds flaws.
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

// scan returns the flaws whose functions are linked into p.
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

// findings reads govulncheck's messages. It reports each flaw first by module, then by package, then by function.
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
