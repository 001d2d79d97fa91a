package files

import (
	"fmt"
	"io/fs"
	"os"
	"syscall"

	"github.com/slipway/slipway/internal/base/durable"
)

// Attributes is mode and owner as a reader sees them, and as the inventory keeps them.
func Attributes(mode fs.FileMode, user, group int) string {
	return fmt.Sprintf("mode %04o owner %d:%d", mode.Perm(), user, group)
}

func AttributesOf(info fs.FileInfo) string {
	user, group := Owner(info)
	return Attributes(info.Mode(), user, group)
}

func ParseAttributes(s string) (mode uint32, user, group int, err error) {
	if _, err = fmt.Sscanf(s, "mode %o owner %d:%d", &mode, &user, &group); err != nil {
		err = fmt.Errorf("%q in the inventory is no mode and owner: %w", s, err)
	}
	return mode, user, group, err
}

// SetAttributes leaves alone what is right, so that it works without privilege where it can. It syncs the file.
func SetAttributes(path string, mode uint32, user, group int) error {
	info, err := os.Stat(path)
	if err != nil {
		return err
	}
	if u, g := Owner(info); u != user || g != group {
		if err := os.Chown(path, user, group); err != nil {
			return err
		}
	}
	// After chown, which clears set-id bits.
	if info.Mode().Perm() != fs.FileMode(mode).Perm() {
		if err := os.Chmod(path, fs.FileMode(mode).Perm()); err != nil {
			return err
		}
	}
	return durable.Sync(path)
}

// Owner is the numeric owner of a file and its group.
func Owner(info fs.FileInfo) (user, group int) {
	st := info.Sys().(*syscall.Stat_t)
	return int(st.Uid), int(st.Gid)
}
