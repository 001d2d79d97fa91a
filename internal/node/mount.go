package node

import "fmt"

// Mount is a resource for a bind mount of the directory Source at Path, from which programs can run. Source equals Path
// if the mount only lifts noexec. Source is created before the first mount, and never again: its disk may be missing.
type Mount struct {
	Path   string `json:"path"`
	Source string `json:"source"`
}

// Script returns the shell commands that make the mount, on one line and without quotes. They are idempotent, and fail
// if Source is missing. The mount gets a peer group of its own, so that the mounts of pods do not appear at Source too.
func (m Mount) Script() string {
	// --make-shared fails unless Path is a mount point. mountpoint(1) also counts a mount that another hides.
	return fmt.Sprintf("if ! { [ %[1]s -ef %[2]s ] && mount --make-shared %[2]s 2>/dev/null; }; then "+
		"mount --bind %[1]s %[2]s; mount --make-private %[2]s; mount --make-shared %[2]s; fi; "+
		"mount -o remount,bind,exec %[2]s", m.Source, m.Path)
}
