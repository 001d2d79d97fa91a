//go:build linux

// Command torture runs the torture tests that have not passed on the current code, and records each result in
// docs/results/torture-overview.md. Run it in the source tree, as make torture.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/signal"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/lab/labtest"
)

func main() {
	r := runner{root: ".", processors: runtime.NumCPU(), out: os.Stdout}
	flag.StringVar(&r.pattern, "run", "", "run the tests that match, as with go test -run, even if they have passed")
	flag.DurationVar(&r.budget, "for", 0, "skip tests that will probably not end within this time; 0 sets no limit")
	flag.Parse()

	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	r.binary = filepath.Join("build", "test", "torture.test")
	if err := r.run(ctx); err != nil {
		fmt.Fprintln(os.Stderr, "Error:", err)
		os.Exit(1)
	}
}

// unknownDuration is assumed for a test without a recorded pass.
const unknownDuration = 10 * time.Minute

// runner runs each test in a process of its own, so that a panic or a timeout ends only that test.
type runner struct {
	root       string        // of the source tree
	binary     string        // where the tests are compiled to, relative to root
	pattern    string        // as for go test -run
	budget     time.Duration // 0 sets no limit
	processors int

	mu  sync.Mutex // for out
	out io.Writer
}

// run compiles the tests, and runs those that match the pattern. Without a pattern, it runs those that have not passed
// on the current code. It writes the overview at the start and after each test. The error names the tests that failed.
func (r *runner) run(ctx context.Context) (err error) {
	page := &overview{path: filepath.Join(r.root, overviewPath)}
	if page.version, err = labtest.Version(r.root); err != nil {
		return err
	}
	if page.commit, err = labtest.Commit(r.root); err != nil {
		return err
	}
	if page.fixes, err = labtest.ReadFixes(r.root); err != nil {
		return err
	}
	all, err := r.compile(ctx)
	if err != nil {
		return err
	}
	if err := page.read(all); err != nil {
		return err
	}
	queue, err := r.choose(page)
	if err != nil {
		return err
	}
	if err := page.write(); err != nil {
		return err
	}
	r.printf("%s. Tests to run: %d.\n", page.progress(), len(queue))
	err = r.runAll(ctx, page, queue)
	r.printf("%s. Commit %s.\n", page.progress(), overviewPath)
	return err
}

// choose returns the tests to run, in their order.
func (r *runner) choose(page *overview) ([]row, error) {
	if r.pattern == "" && len(settings()) == 0 {
		return slices.DeleteFunc(page.oldestFirst(), page.hasPassed), nil
	}
	top, _, _ := strings.Cut(r.pattern, "/")
	matcher, err := regexp.Compile(top)
	if err != nil {
		return nil, fmt.Errorf("RUN: %w", err)
	}
	queue := slices.DeleteFunc(page.oldestFirst(), func(test row) bool { return !matcher.MatchString(test.name) })
	if len(queue) == 0 {
		return nil, fmt.Errorf("no torture test matches %q: %s lists them", r.pattern, overviewPath)
	}
	return queue, nil
}

// runAll runs the queue, and records the results. It returns when no test runs any more.
func (r *runner) runAll(ctx context.Context, page *overview, queue []row) error {
	ctx, cancel := context.WithCancel(ctx)
	var tests sync.WaitGroup
	defer tests.Wait()
	defer cancel()

	var running []row
	var failed []string
	results, start := make(chan result, len(queue)), time.Now()
	for len(queue)+len(running) > 0 {
		if i := slices.IndexFunc(queue, func(test row) bool { return r.mayStart(test, running) }); i >= 0 {
			test := queue[i]
			queue = slices.Delete(queue, i, i+1)
			if !r.fits(test, time.Since(start)) {
				r.printf("%s does not fit into the remaining time\n", test.name)
				continue
			}
			running = append(running, test)
			tests.Go(func() {
				defer exit.OnPanic()
				results <- r.runTest(ctx, test.name)
			})
			continue
		}
		ended := <-results
		running = slices.DeleteFunc(running, func(test row) bool { return test.name == ended.name })
		if ctx.Err() != nil {
			return fmt.Errorf("%s was interrupted: run make torture to continue", ended.name)
		}
		if ended.outcome == fail {
			failed = append(failed, ended.name)
		}
		if err := r.record(page, ended); err != nil {
			return errors.Join(err, failures(failed))
		}
	}
	return failures(failed)
}

func failures(tests []string) error {
	if len(tests) == 0 {
		return nil
	}
	return fmt.Errorf("these tests failed: %s", strings.Join(tests, ", "))
}

// mayStart allows a test to run alone, or beside one other if both mostly wait. More labs could exhaust the memory.
func (r *runner) mayStart(test row, running []row) bool {
	return len(running) == 0 || len(running) == 1 && test.mostlyWaits(r.processors) && running[0].mostlyWaits(r.processors)
}

// fits reports whether the test will probably end within the budget, of which some time is spent.
func (r *runner) fits(test row, spent time.Duration) bool {
	if test.passed.IsZero() {
		test.took = unknownDuration
	}
	return r.budget == 0 || spent+max(test.took, time.Second) <= r.budget
}

// record writes a result into the overview. Of a run with subtests or variables, it writes only a failure. It fails if
// the code has changed, because tests read and compile files of the source tree.
func (r *runner) record(page *overview, ended result) error {
	version, err := labtest.Version(r.root)
	if err != nil {
		return err
	}
	if version != page.version {
		return fmt.Errorf("the code has changed while %s ran, so its result is not recorded: run make torture again, "+
			"and make changes in another checkout meanwhile", ended.name)
	}
	usual := !strings.Contains(r.pattern, "/") && len(settings()) == 0
	if !usual && ended.outcome != fail {
		return nil
	}
	page.record(ended, settings())
	return page.write()
}

func (r *runner) printf(format string, args ...any) {
	r.mu.Lock()
	defer r.mu.Unlock()
	fmt.Fprintf(r.out, format, args...)
}

// settings returns those of [labtest.Variables] that are set, as NAME=VALUE.
func settings() (set []string) {
	for _, name := range labtest.Variables() {
		if value := os.Getenv(name); value != "" {
			set = append(set, name+"="+value)
		}
	}
	return set
}
