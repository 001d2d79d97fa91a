//go:build linux

package lab

import (
	"fmt"
	"path/filepath"

	"github.com/slipway/slipway/internal/base/exit"
)

// bootError adds a remedy to err, which says that m does not come up. Until m is removed, every Up waits for it again.
func bootError(err error, m instance) error {
	l := m.lab
	which := " --dir " + l.dir
	if usual, err := filepath.Abs(DefaultDir(l.state.Name)); err == nil && usual == l.dir {
		which = " --name " + l.state.Name
		if l.state.Name == DefaultName {
			which = ""
		}
	}
	return exit.Wrap(err).WithRemedy(fmt.Sprintf(
		"slipway lab down%s %s removes this machine alone, and slipway lab up makes it anew", which, m.Name))
}
