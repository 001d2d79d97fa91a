package main

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/slipway/slipway/internal/lab/labtest"
)

// variables change what a test does. The overview names those that were set, so that a shortened run does not look like a full one.
var variables = []string{
	"DOCTOR_FAULTS", "DRILL_RATE", "EARLIER_COMMIT", "KUBEADM_MACHINES", "KUBERNETES", "RECOVER_KILLS", "RESTORE_KILLS",
	"SEED", "STEPS", "TAKE_OVER_TO", "TORTURE_KILLS", "UPGRADE_FROM",
}

// runner runs each test in a process of its own, so that a panic or a timeout ends only that test.
type runner struct {
	root    string        // of the source tree
	binary  string        // where the tests are compiled to, relative to root
	pattern string        // as for go test -run
	budget  time.Duration // 0 sets no limit
	out     io.Writer
}

// run compiles the tests and runs the chosen ones. It writes the overview after each. The error names the tests that failed.
func (r runner) run(ctx context.Context) error {
	commit, err := labtest.Commit(r.root)
	if err != nil {
		return err
	}
	all, err := r.compile(ctx)
	if err != nil {
		return err
	}
	page, err := readOverview(filepath.Join(r.root, overviewPath), all)
	if err != nil {
		return err
	}
	top, subtests, partial := strings.Cut(r.pattern, "/")
	matcher, err := regexp.Compile(top)
	if err != nil {
		return fmt.Errorf("RUN: %w", err)
	}
	queue := slices.DeleteFunc(page.oldestFirst(), func(test row) bool { return !matcher.MatchString(test.name) })
	if len(queue) == 0 {
		return fmt.Errorf("no torture test matches %q: %s lists them", r.pattern, overviewPath)
	}

	var failed []string
	start := time.Now()
	for _, test := range queue {
		if r.budget > 0 && time.Since(start)+test.took > r.budget {
			fmt.Fprintf(r.out, "%s does not fit into the remaining time\n", test.name)
			continue
		}
		began := time.Now()
		ended := r.runTest(ctx, test.name, subtests)
		if ctx.Err() != nil {
			return fmt.Errorf("%s was interrupted; the overview has the results before it", test.name)
		}
		if ended == fail {
			failed = append(failed, test.name)
		}
		if ended == skip || ended == pass && partial {
			continue
		}
		page.record(test.name, ended == pass, began, time.Since(began), commit+settings())
		if err := page.write(); err != nil {
			return err
		}
	}
	if len(failed) > 0 {
		return fmt.Errorf("these tests failed: %s", strings.Join(failed, ", "))
	}
	return nil
}

// compile builds the test binary and returns the names of its tests.
func (r runner) compile(ctx context.Context) ([]string, error) {
	build := exec.CommandContext(ctx, "go", "test", "-vet=off", "-tags", "torture", "-c", "-o", r.binary, "./test")
	build.Dir = r.root
	if out, err := build.CombinedOutput(); err != nil {
		return nil, fmt.Errorf("compile the tests: %w\n%s", err, out)
	}
	names, err := r.command(ctx, "-test.list", "^Test").Output()
	if err != nil {
		return nil, fmt.Errorf("list the tests: %w", err)
	}
	return strings.Fields(string(names)), nil
}

type outcome int

const (
	pass outcome = iota
	fail
	skip
)

// runTest runs one test, or those of its subtests that match.
func (r runner) runTest(ctx context.Context, name, subtests string) outcome {
	var log bytes.Buffer
	cmd := r.command(ctx, "-test.v", "-test.timeout", "6h", "-test.run", strings.TrimSuffix("^"+name+"$/"+subtests, "/"))
	cmd.Stdout = io.MultiWriter(r.out, &log)
	cmd.Stderr = cmd.Stdout
	if err := cmd.Run(); err != nil {
		fmt.Fprintf(r.out, "%s: %v\n", name, err)
		return fail
	}
	if !strings.Contains(log.String(), "\n--- PASS: "+name+" ") {
		return skip
	}
	return pass
}

// command runs the test binary in the folder of the tests.
func (r runner) command(ctx context.Context, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, filepath.Join("..", r.binary), args...)
	cmd.Dir = filepath.Join(r.root, "test")
	cmd.WaitDelay = 10 * time.Second // a program that the test left running may hold its output open
	return cmd
}

// settings returns the variables that are set, each after a comma.
func settings() (text string) {
	for _, name := range variables {
		if value := os.Getenv(name); value != "" {
			text += ", " + name + "=" + value
		}
	}
	return text
}
