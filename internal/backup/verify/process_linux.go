package verify

import (
	"errors"
	"fmt"
	"os"
	"syscall"

	"golang.org/x/sys/unix"
)

// isolatedProcAttr puts the program in its own process group, so that Ctrl-C does not reach it, and kills it when this process
// dies.
func isolatedProcAttr() *syscall.SysProcAttr {
	return &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL}
}

// inMemory returns a file with content that is on no disk.
func inMemory(content []byte) (*os.File, error) {
	fd, err := unix.MemfdCreate("keys", unix.MFD_CLOEXEC)
	if err != nil {
		return nil, fmt.Errorf("keep the keys in memory: %w", err)
	}
	f := os.NewFile(uintptr(fd), "keys")
	if _, err := f.Write(content); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return f, nil
}

// takesMemory reports whether the files in dir are kept in memory.
func takesMemory(dir string) bool {
	var on unix.Statfs_t
	return unix.Statfs(dir, &on) == nil && on.Type == unix.TMPFS_MAGIC
}
