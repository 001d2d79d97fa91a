//go:build !linux

package verify

import (
	"errors"
	"os"
	"syscall"
)

// These are never used: programs of a bundle run on Linux.

func isolatedProcAttr() *syscall.SysProcAttr { return nil }
func inMemory([]byte) (*os.File, error)      { return nil, errors.ErrUnsupported }
func takesMemory(string) bool                { return false }
