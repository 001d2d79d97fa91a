package safefile

import (
	"errors"
	"fmt"
	"io/fs"
	"strings"

	"github.com/slipway/slipway/internal/base/exit"
)

// ErrUnsafe matches the error about a file that untrusted users may have made or changed.
var ErrUnsafe = errors.New("not safe to use")

// unsafeError returns an [ErrUnsafe] about path. trusted names the trusted users.
func unsafeError(path, trusted string, faults []fault) error {
	var why []string
	for _, f := range faults {
		why = append(why, f.String())
	}
	return exit.Errorf(exit.Failed, "%s is %w, for others than %s may have put it there: %s",
		path, ErrUnsafe, trusted, strings.Join(why, "; ")).WithRemedy(unsafeRemedy(trusted, faults))
}

func unsafeRemedy(trusted string, faults []fault) string {
	move := fmt.Sprintf("if you know that the file is good, copy it to a folder that only %s can write to, "+
		"such as /opt, and use it there", trusted)
	var open []string
	for _, f := range faults {
		if f.foreign || f.sticky() { // /tmp is as it has to be
			return move
		}
		open = append(open, f.path)
	}
	return fmt.Sprintf("chmod go-w %s; or, %s", strings.Join(open, " "), move)
}

// fault is one folder, link or file on the way to it.
type fault struct {
	path    string
	owner   int
	mode    fs.FileMode
	foreign bool // it belongs to another user; else others can write to it
}

func (f *fault) String() string {
	if f.foreign {
		return fmt.Sprintf("%s belongs to %s", f.path, nameOf(f.owner))
	}
	mode := f.mode.Perm()
	if f.sticky() {
		mode |= 0o1000 // as chmod and ls have it
	}
	return fmt.Sprintf("others can write to %s (owner %s, mode %04o)", f.path, nameOf(f.owner), mode)
}

func (f *fault) sticky() bool { return f.mode&fs.ModeSticky != 0 }
