package node

import (
	"fmt"

	"github.com/slipway/slipway/internal/base/layout"
)

// Mount is a resource for a bind mount of the directory Source at Path, from which programs can run. Source equals Path
// if the mount only lifts noexec. Source is created before the first mount, and never again: its disk may be missing.
type Mount struct {
	Path   string `json:"path"`
	Source string `json:"source"`
}

// Script returns the shell commands that make the mount at boot, on one line and without quotes. They are idempotent,
// and fail unless Source has a [layout.DataMark] whose line is in this machine's inventory.
func (m Mount) Script() string {
	if m.Source == m.Path {
		return m.BindScript()
	}
	return fmt.Sprintf("grep -qFf %[1]s %[2]s || { echo %[1]s is missing or belongs to another node >&2; exit 1; }; ",
		layout.DataMark(m.Source), InventoryFile) + m.BindScript()
}

// BindScript is like [Mount.Script], but does not check the mark. The mount gets a peer group of its own, so that the
// mounts of pods do not appear at Source too.
func (m Mount) BindScript() string {
	// --make-shared fails unless Path is a mount point. mountpoint(1) also counts a mount that another hides.
	return fmt.Sprintf("if ! { [ %[1]s -ef %[2]s ] && mount --make-shared %[2]s 2>/dev/null; }; then "+
		"mount --bind %[1]s %[2]s; mount --make-private %[2]s; mount --make-shared %[2]s; fi; "+
		"mount -o remount,bind,exec %[2]s", m.Source, m.Path)
}
