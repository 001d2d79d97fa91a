package askpass

import "golang.org/x/sys/unix"

const (
	getTermios         = unix.TCGETS
	flushAndSetTermios = unix.TCSETSF
)
