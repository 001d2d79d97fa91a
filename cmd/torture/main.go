// Command torture runs the torture tests one at a time, and records each result in docs/results/torture-overview.md.
// It starts with the tests without a recorded pass, then takes those that passed longest ago. Run it in the source tree, as make torture.
package main

import (
	"context"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"syscall"
)

func main() {
	r := runner{root: ".", out: os.Stdout}
	flag.StringVar(&r.pattern, "run", "", "run only the tests that match, as with go test -run")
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
