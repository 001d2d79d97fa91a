// Package machine is the machine that this process runs on: where its files lie, what they say in a line, and how its programs are run.
package machine

import (
	"path/filepath"

	"github.com/slipway/slipway/internal/base/event"
)

// Machine is the machine that this process runs on. The zero Machine is the real one.
// Its methods may be called by several processes at once: those that change anything lock it.
type Machine struct {
	Root string     // put before every path; "" on a real machine, a temporary directory in tests
	Sink event.Sink // progress; nil drops it

	Operation string // as part of which the machine is changed, as JSON; "" for a change that is made on it by hand
}

// Path is where an absolute path of the machine lies for this process.
func (m Machine) Path(elem ...string) string {
	return filepath.Join(append([]string{m.Root, "/"}, elem...)...)
}

// Emit tells of progress.
func (m Machine) Emit(e event.Event) {
	if m.Sink != nil {
		m.Sink.Emit(e)
	}
}
