package kubeconfig

import (
	"fmt"

	"golang.org/x/sys/unix"
)

// keepInMemory returns the path of a file with text that is on no disk. The program that replaces this process inherits
// the file, and it is gone when that program ends.
func keepInMemory(text []byte) (string, error) {
	fd, err := unix.MemfdCreate("kubeconfig", 0)
	if err == nil {
		_, err = unix.Write(fd, text)
	}
	if err != nil {
		return "", fmt.Errorf("keep the kubeconfig in memory: %w", err)
	}
	return fmt.Sprintf("/proc/self/fd/%d", fd), nil
}
