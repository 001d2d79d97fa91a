package main

import (
	"os"

	"golang.org/x/sys/unix"
)

// logBuffer is how many bytes of the log may wait for the container runtime. It is the most that Linux grants by default.
const logBuffer = 1 << 20

// neverWaitForLog makes the server drop lines of its log while the pipe to the container runtime is full. etcd logs
// synchronously. If nobody empties that pipe, the member finishes no read and no write, and its liveness probe passes.
// See https://github.com/etcd-io/etcd/issues/22214.
func neverWaitForLog() error {
	info, err := os.Stderr.Stat()
	if err != nil || info.Mode()&os.ModeNamedPipe == 0 {
		return err
	}
	_, _ = unix.FcntlInt(uintptr(unix.Stderr), unix.F_SETPIPE_SZ, logBuffer) // a smaller pipe only drops lines sooner
	return unix.SetNonblock(unix.Stderr, true)
}
