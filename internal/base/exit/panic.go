package exit

import (
	"fmt"
	"os"
	"runtime/debug"
	"syscall"
)

// OnPanic ends the program with [Failed] if its goroutine panics, and says how to report that. Defer it first in
// every goroutine: Go itself would exit with 2, which means that changes are pending.
func OnPanic() {
	if why := recover(); why != nil {
		fmt.Fprintf(os.Stderr, "\npanic: %v\n\n%s\n%s\n", why, debug.Stack(), bugReport)
		os.Exit(Failed)
	}
}

const bugReport = `Slipway has crashed. This is a bug. It is safe to run the same command again.
Please report it at https://github.com/slipway/slipway/issues with the text above and the output of slipway version.`

// AbortOnFatalErrors makes the crashes that [OnPanic] cannot catch end by SIGABRT instead of exit code 2. These are
// fatal errors of the runtime, and panics in the goroutines of libraries. It turns core dumps off, because they
// would hold the cluster's keys.
func AbortOnFatalErrors() {
	var limit syscall.Rlimit
	if syscall.Getrlimit(syscall.RLIMIT_CORE, &limit) != nil {
		return
	}
	if limit.Cur = 0; syscall.Setrlimit(syscall.RLIMIT_CORE, &limit) == nil {
		debug.SetTraceback("crash")
	}
}
