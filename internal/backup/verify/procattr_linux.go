package verify

import "syscall"

// isolatedProcAttr puts the program in its own process group, so that Ctrl-C does not reach it, and kills it when this process
// dies.
func isolatedProcAttr() *syscall.SysProcAttr {
	return &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL}
}
