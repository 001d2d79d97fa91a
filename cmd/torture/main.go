//go:build linux

// Command torture runs the torture tests that have not passed on the current code, and records each result in
// docs/results/torture-overview.md. Run it in the source tree, as make torture.
package main

import (
	"context"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"runtime"
	"syscall"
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
