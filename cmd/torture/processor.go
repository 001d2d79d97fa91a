//go:build linux

package main

import (
	"encoding/binary"
	"fmt"
	"os"
	"runtime"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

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
