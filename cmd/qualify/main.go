//go:build linux

// Command qualify runs every test on one version of the code, and records each attempt in docs/results/qualify.md. It
// leaves out the parts that have passed on that version. Run it in the source tree, as make qualify.
package main

import (
	"bytes"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"time"

	"github.com/slipway/slipway/internal/lab/labtest"
)

// part is a shell command that must succeed.
type part struct{ name, command string }

// parts returns the parts in their order. Each benchmark in the source tree at root is one part, so that a failure
// repeats only that one.
func parts(root string) ([]part, error) {
	all := []part{
		{"test", ".ci/run"},
		{"docs", "make docs"},
		{"vulncheck", "make vulncheck"},
		{"conformance", "make down && make up && make conformance; status=$?; make down && exit $status"},
		{"vm", "make test-vm"},
		{"arm64", "make test-arm64"},
		{"torture", "make torture"},
	}
	files, err := filepath.Glob(filepath.Join(root, "test", "bench*_test.go"))
	if err != nil {
		return nil, err
	}
	if len(files) == 0 {
		return nil, errors.New("found no benchmarks in test/: run make qualify at the top of the source tree")
	}
	for _, file := range files {
		source, err := os.ReadFile(file)
		if err != nil {
			return nil, err
		}
		for _, match := range testFunction.FindAllStringSubmatch(string(source), -1) {
			all = append(all, part{match[1], "make bench RUN='^" + match[1] + "$$'"})
		}
	}
	return all, nil
}

// testFunction matches the declaration of a test, and captures its name.
var testFunction = regexp.MustCompile(`(?m)^func (Test\w+)\(`)

func main() {
	r := runner{root: ".", out: os.Stdout}
	flag.StringVar(&r.only, "only", "", "run only the parts whose names match this regular expression")
	flag.StringVar(&r.affects, "affects", "", "after a fix, repeat only make test, and the parts and torture tests that match this regular expression")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	var err error
	if r.parts, err = parts(r.root); err == nil {
		err = r.run(ctx)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "Error:", err)
		os.Exit(1)
	}
}

type runner struct {
	root    string // of the source tree
	parts   []part
	only    string // a regular expression
	affects string // a regular expression, or "" if a change of the code can affect everything
	out     io.Writer
}

// run attempts each part that has not passed on the current code. A failure does not stop the others. The error names
// all parts that have not passed, also those that were not chosen.
func (r *runner) run(ctx context.Context) error {
	chosen, err := regexp.Compile(r.only)
	if err != nil {
		return fmt.Errorf("ONLY: %w", err)
	}
	p := &page{root: r.root, parts: r.parts}
	if p.version, err = labtest.Version(r.root); err != nil {
		return err
	}
	if err := p.read(); err != nil {
		return err
	}
	if r.affects != "" {
		if err := p.addFix(r.affects); err != nil {
			return err
		}
	}
	var left []string
	for _, part := range r.parts {
		isChosen := chosen.MatchString(part.name) || chosen.MatchString(labtest.Group(part.name))
		if p.state(part) != passed && isChosen && ctx.Err() == nil {
			if err := r.attempt(ctx, p, part); err != nil {
				return err
			}
		}
		if p.state(part) != passed {
			left = append(left, part.name)
		}
	}
	if err := p.write(); err != nil || len(left) == 0 {
		return err
	}
	return fmt.Errorf("these parts have not passed on this code: %s. Commit %s; make qualify continues", strings.Join(left, ", "), labtest.QualifyPage)
}

// attempt runs one part. The page has the attempt before it begins, so a run that is killed leaves a trace.
func (r *runner) attempt(ctx context.Context, p *page, part part) error {
	commit, err := labtest.Commit(r.root)
	if err != nil {
		return err
	}
	began := time.Now()
	p.attempts = append(p.attempts, attempt{
		part: part.name, began: began.UTC().Format("2006-01-02 15:04"), version: p.version, commit: commit, took: "?", result: interrupted,
	})
	if err := p.write(); err != nil {
		return err
	}
	fmt.Fprintf(r.out, "%s: %s\n", part.name, part.command)
	cmd := exec.CommandContext(ctx, "sh", "-c", part.command)
	var output bytes.Buffer
	both := io.MultiWriter(r.out, &output)
	cmd.Dir, cmd.Stdout, cmd.Stderr, cmd.Env = r.root, both, both, withoutSelectors(os.Environ())
	cmd.WaitDelay = 2 * time.Minute // a program that the part left running may hold its output open
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGINT) } // tests then remove their labs
	failure := cmd.Run()
	version, err := labtest.Version(r.root)
	if err == nil && version != p.version {
		err = errors.New("the code has changed while " + part.name + " ran, so that attempt does not count")
	}
	a := &p.attempts[len(p.attempts)-1]
	a.took = time.Since(began).Round(time.Second).String()
	switch {
	case err != nil || ctx.Err() != nil:
	case failure != nil && !errors.Is(failure, exec.ErrWaitDelay):
		a.result = failed + lastError(output.String())
	default:
		a.result = passed
	}
	return errors.Join(err, p.write())
}

// lastError returns the last error message in a part's output, for a cell of the page, or "" if it has none.
func lastError(output string) string {
	const longest = 200
	at := strings.LastIndex("\n"+output, "\nError: ")
	if at < 0 {
		return ""
	}
	line, _, _ := strings.Cut(output[at+len("Error: "):], "\n")
	return fmt.Sprintf(": %.*s", longest, strings.ReplaceAll(line, "|", "&#124;"))
}

// selector matches the variables with which make runs less than the whole, or something else.
var selector = regexp.MustCompile(`^(MAKEFLAGS|AFFECTS|RUN|FOR|SKIP|BENCH_\w+|` + strings.Join(labtest.Variables(), "|") + `)=`)

func withoutSelectors(environment []string) (kept []string) {
	for _, variable := range environment {
		if !selector.MatchString(variable) {
			kept = append(kept, variable)
		}
	}
	return kept
}
