//go:build !linux

package verify

import "syscall"

// isolatedProcAttr is never used: programs of a bundle run on Linux.
func isolatedProcAttr() *syscall.SysProcAttr { return nil }
