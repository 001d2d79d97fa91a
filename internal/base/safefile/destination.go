package safefile

import (
	"errors"
	"fmt"
	"io/fs"
)

// Destination resolves the links in the path of a file that is about to be written. existing is nil if there is no such
// file yet.
//
// It refuses a path on which another user may have planted something: a file, folder or link of that user in a folder
// that others can write to, or a link in that user's own folder. That user would own the text, or choose which file is
// replaced.
func Destination(path string) (real string, existing fs.FileInfo, err error) {
	return caller().destination(path, false)
}

// SharedDestination is like [Destination], but accepts the files and folders of other users in a folder that a group
// shares.
func SharedDestination(path string) (real string, existing fs.FileInfo, err error) {
	return caller().destination(path, true)
}

func (t trusted) destination(path string, shared bool) (real string, existing fs.FileInfo, err error) {
	full, err := absolute(path)
	if err != nil {
		return "", nil, err
	}
	var planted *step
	real, err = walk(full, func(s step) {
		if existing = s.entry; planted == nil && t.mayBePlanted(s, shared) {
			planted = &s
		}
	})
	switch {
	case planted != nil:
		return "", nil, fmt.Errorf("%s was not written: %s belongs to another user, and others can write to %s: "+
			"name a file in a folder of your own", path, planted.path, planted.folderPath)
	case real != "" && errors.Is(err, fs.ErrNotExist):
		return real, nil, nil
	}
	return real, existing, err
}

func (t trusted) mayBePlanted(s step, shared bool) bool {
	if t.owned(s.path, s.entry) == nil {
		return false
	}
	othersWrite := t.closed(s.folderPath, s.folder) != nil
	switch {
	case s.entry.Mode()&fs.ModeSymlink != 0:
		return othersWrite || t.owned(s.folderPath, s.folder) != nil
	case shared:
		return s.folder.Mode().Perm()&0o002 != 0
	}
	return othersWrite
}
