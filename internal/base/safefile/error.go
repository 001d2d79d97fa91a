package safefile

import (
	"fmt"
	"io/fs"
	"strings"
)

// Error is a file that other users than the trusted ones may have made or changed.
type Error struct {
	Path    string // as it was given
	trusted string
	faults  []fault
}

// fault is one folder, link or file on the way to it.
type fault struct {
	path    string
	owner   int
	mode    fs.FileMode
	foreign bool // it belongs to another user; else others can write to it
}

func (f *fault) Error() string {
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

func (e *Error) Error() string {
	var why []string
	for _, f := range e.faults {
		why = append(why, f.Error())
	}
	return fmt.Sprintf("%s is not safe to use, for others than %s may have put it there: %s", e.Path, e.trusted, strings.Join(why, "; "))
}

// Remedy says what to do.
func (e *Error) Remedy() string {
	move := fmt.Sprintf("if you know that the file is good, copy it to a folder that only %s can write to, such as /opt, and use it there", e.trusted)
	var open []string
	for _, f := range e.faults {
		if f.foreign || f.sticky() { // /tmp is as it has to be
			return move
		}
		open = append(open, f.path)
	}
	return fmt.Sprintf("chmod go-w %s; or, %s", strings.Join(open, " "), move)
}
