//go:build linux

package main

import (
	"bytes"
	"context"
	"encoding/binary"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

type outcome int

const (
	pass outcome = iota
	fail
	skip
)

// result is one run of a test.
type result struct {
	name      string
	outcome   outcome
	began     time.Time
	took      time.Duration
	processor time.Duration // 0 if it could not be measured
}

// compile builds the test binary and returns the names of its tests.
func (r *runner) compile(ctx context.Context) ([]string, error) {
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

// runTest runs one test, or those of its subtests that the pattern names. It prints each line after the test's name.
func (r *runner) runTest(ctx context.Context, name string) result {
	_, subtests, _ := strings.Cut(r.pattern, "/")
	cmd := r.command(ctx, "-test.v", "-test.timeout", "6h", "-test.run", strings.TrimSuffix("^"+name+"$/"+subtests, "/"))
	run := result{name: name, outcome: skip, began: time.Now()}
	output := &lineWriter{handle: func(line string) {
		r.printf("%s: %s\n", name, line)
		if strings.HasPrefix(line, "--- PASS: "+name+" ") {
			run.outcome = pass
		}
	}}
	cmd.Stdout, cmd.Stderr = output, output
	var failure error
	processor, err := processorTime(func() { failure = cmd.Run() })
	run.took, run.processor = time.Since(run.began), processor
	if len(output.rest) > 0 {
		output.handle(string(output.rest))
	}
	if err != nil {
		r.printf("%s: its processor time is unknown: %v\n", name, err)
	}
	if failure != nil {
		r.printf("%s: %v\n", name, failure)
		run.outcome = fail
	}
	return run
}

// command runs the test binary in the folder of the tests.
func (r *runner) command(ctx context.Context, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, filepath.Join("..", r.binary), args...)
	cmd.Dir = filepath.Join(r.root, "test")
	cmd.WaitDelay = 10 * time.Second // a program that the test left running may hold its output open
	return cmd
}

// lineWriter passes on whole lines, so that those of two tests do not mix.
type lineWriter struct {
	handle func(line string)
	rest   []byte // after the last whole line
}

func (w *lineWriter) Write(p []byte) (int, error) {
	w.rest = append(w.rest, p...)
	for {
		line, rest, whole := bytes.Cut(w.rest, []byte("\n"))
		if !whole {
			return len(p), nil
		}
		w.handle(string(line))
		w.rest = rest
	}
}

// processorTime calls do, and returns the processor time of the programs that do starts in its own goroutine, with all
// their descendants. It needs root. If the kernel cannot count, it still calls do, and returns an error.
//
// It counts as perf stat does. The times that a parent gets from wait would lack the machines of a lab: they leave
// their parents and their cgroups, and end by SIGKILL.
func processorTime(do func()) (time.Duration, error) {
	runtime.LockOSThread() // the children of this thread inherit the counter
	defer runtime.UnlockOSThread()
	fd, err := unix.PerfEventOpen(&unix.PerfEventAttr{
		Size:   uint32(unsafe.Sizeof(unix.PerfEventAttr{})),
		Type:   unix.PERF_TYPE_SOFTWARE,
		Config: unix.PERF_COUNT_SW_TASK_CLOCK,
		Bits:   unix.PerfBitInherit | unix.PerfBitDisabled | unix.PerfBitEnableOnExec,
	}, 0, -1, -1, unix.PERF_FLAG_FD_CLOEXEC)
	do()
	if err != nil {
		return 0, fmt.Errorf("perf_event_open: %w", err)
	}
	counter := os.NewFile(uintptr(fd), "processor time")
	defer counter.Close()
	var used time.Duration
	err = binary.Read(counter, binary.NativeEndian, &used)
	return used, err
}
