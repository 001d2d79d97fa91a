// Package machine gives access to the machine that this process runs on: its paths, small files, mounts and programs.
package machine

import (
	"path/filepath"

	"github.com/slipway/slipway/internal/base/event"
)

// Machine is the machine that this process runs on, with the root of its file system and the sink for its events. The
// zero value is the real machine.
type Machine struct {
	Root string     // put before every path; "" on a real machine, a temporary directory in tests
	Sink event.Sink // progress; nil drops it

	Operation string // the caller's node.Operation as JSON; "" for a command run by hand
}

// Path joins elem to an absolute path, and prefixes it with [Machine.Root].
func (m Machine) Path(elem ...string) string {
	return filepath.Join(append([]string{m.Root, "/"}, elem...)...)
}

// Emit sends e to [Machine.Sink], unless that is nil.
func (m Machine) Emit(e event.Event) {
	if m.Sink != nil {
		m.Sink.Emit(e)
	}
}
