package files

import (
	"fmt"
	"io/fs"
	"os"
	"syscall"

	"github.com/slipway/slipway/internal/base/durable"
)

// FormatAttributes returns a mode and an owner as "mode 0644 owner 0:0". Changes show this form, and the inventory
// stores it.
func FormatAttributes(mode fs.FileMode, user, group int) string {
	return fmt.Sprintf("mode %04o owner %d:%d", mode.Perm(), user, group)
}

// AttributesOf returns the mode and the owner of a file in the form of [FormatAttributes].
func AttributesOf(info fs.FileInfo) string {
	user, group := Owner(info)
	return FormatAttributes(info.Mode(), user, group)
}

// ParseAttributes parses a result of [FormatAttributes].
func ParseAttributes(s string) (mode uint32, user, group int, err error) {
	if _, err = fmt.Sscanf(s, "mode %o owner %d:%d", &mode, &user, &group); err != nil {
		err = fmt.Errorf("%q in the inventory is no mode and owner: %w", s, err)
	}
	return mode, user, group, err
}

// SetAttributes sets the mode and the owner of the file at path, and syncs it. It skips what is right already, so it
// often needs no privilege.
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

// Owner returns the numeric user and group that own a file.
func Owner(info fs.FileInfo) (user, group int) {
	st := info.Sys().(*syscall.Stat_t)
	return int(st.Uid), int(st.Gid)
}
