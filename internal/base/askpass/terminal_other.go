//go:build !linux

package askpass

import "golang.org/x/sys/unix"

const (
	getTermios         = unix.TIOCGETA
	flushAndSetTermios = unix.TIOCSETAF
)
