package main

import (
	"syscall"
	"time"
)

// relaxTimers lets the kernel wake this program's threads up to a millisecond late. Go's own timers are no more exact than that. But after each
// request, Go's runtime sleeps for 20 µs many times over, which is a sixth of the work of a cluster at rest.
// See docs/decisions/0057-timers-may-be-a-millisecond-late.md. distro/etcd does the same.
func relaxTimers() {
	// If the kernel refuses, the program works as upstream's does.
	_, _, _ = syscall.AllThreadsSyscall(syscall.SYS_PRCTL, syscall.PR_SET_TIMERSLACK, uintptr(time.Millisecond), 0)
}
