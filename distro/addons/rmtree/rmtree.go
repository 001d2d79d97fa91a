// Package rmtree deletes directory trees without crossing a mount. Every recursive delete on a machine uses it.
package rmtree

import (
	"fmt"
	"strings"
)

// MountError reports that [RemoveAll] has deleted everything except mount points and the directories above them.
type MountError struct {
	Points []string // the mount points, each below the path that RemoveAll was given, or that path itself
}

func (e *MountError) Error() string {
	return fmt.Sprintf("something is mounted at %s, and was not deleted: unmount it and try again",
		strings.Join(e.Points, ", "))
}
