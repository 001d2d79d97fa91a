//go:build linux

package lab

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strconv"
	"strings"
)

// raiseLimits raises the host's inotify limits, permanently. All machines share root's limit, and with the usual 128
// instances the sixth machine would hang while booting.
func raiseLimits() error {
	return errors.Join(
		raise("/proc/sys/fs/inotify/max_user_instances", 8192),
		raise("/proc/sys/fs/inotify/max_user_watches", 1<<20),
	)
}

func raise(path string, floor int) error {
	text, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	now, err := strconv.Atoi(strings.TrimSpace(string(text)))
	if err != nil {
		return fmt.Errorf("%s: %w", path, err)
	}
	if now >= floor {
		return nil
	}
	return os.WriteFile(path, []byte(strconv.Itoa(floor)), 0o644)
}
