package safefile

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"
)

// mostLinks is how many links the kernel follows on the way to one file.
const mostLinks = 40

// step is one folder, link or file on a path, with the folder that holds it.
type step struct {
	folderPath, path string
	folder, entry    fs.FileInfo
}

// walk goes from the root to what the absolute path leads to, and calls visit for each step. It returns a path without
// links. If only the last name is missing, it returns that path together with the error.
func walk(path string, visit func(step)) (real string, err error) {
	at, rest := "/", strings.Split(path, "/")
	for links := 0; len(rest) > 0; {
		name := rest[0]
		rest = rest[1:]
		if name == "" || name == "." {
			continue
		}
		folder, err := os.Lstat(at)
		if err != nil {
			return "", err
		}
		next := filepath.Join(at, name) // at has no links in it, so that .. is what is written before
		entry, err := os.Lstat(next)
		if errors.Is(err, fs.ErrNotExist) && len(rest) == 0 {
			return next, err
		}
		if err != nil {
			return "", err
		}
		visit(step{at, next, folder, entry})
		if entry.Mode()&fs.ModeSymlink == 0 {
			at = next
			continue
		}
		if links++; links > mostLinks {
			return "", &fs.PathError{Op: "follow", Path: path, Err: syscall.ELOOP}
		}
		to, err := os.Readlink(next)
		if err != nil {
			return "", err
		}
		if filepath.IsAbs(to) {
			at = "/"
		}
		rest = append(strings.Split(to, "/"), rest...)
	}
	return at, nil
}

// absolute is like filepath.Abs, but keeps "..", which may follow a link.
func absolute(path string) (string, error) {
	if filepath.IsAbs(path) {
		return path, nil
	}
	dir, err := os.Getwd()
	return dir + "/" + path, err
}

// follow goes from the root to what the absolute path leads to, and judges every folder, link and file on the way.
func (t trusted) follow(path string) (real string, faults []fault, err error) {
	add := func(f *fault) {
		if f != nil && !slices.Contains(faults, *f) {
			faults = append(faults, *f)
		}
	}
	root, err := os.Lstat("/")
	if err != nil {
		return "", nil, err
	}
	add(t.owned("/", root))
	real, err = walk(path, func(s step) {
		add(t.owned(s.path, s.entry))
		// In a sticky folder, such as /tmp, others cannot exchange a folder of ours. Files and links are not let pass
		// there: a file may have been linked there by others, and what is there may be theirs by the next time.
		if s.folder.Mode()&fs.ModeSticky == 0 || !s.entry.IsDir() {
			add(t.closed(s.folderPath, s.folder))
		}
	})
	if err != nil {
		return "", nil, err
	}
	end, err := os.Lstat(real)
	if err != nil {
		return "", nil, err
	}
	add(t.closed(real, end))
	return real, faults, nil
}

// owned is nil for what belongs to a trusted user.
func (t trusted) owned(path string, info fs.FileInfo) *fault {
	is := info.Sys().(*syscall.Stat_t)
	if slices.Contains(t.users, int(is.Uid)) {
		return nil
	}
	return &fault{path: path, owner: int(is.Uid), mode: info.Mode(), foreign: true}
}

// closed is nil for what only trusted users can write to.
func (t trusted) closed(path string, info fs.FileInfo) *fault {
	is := info.Sys().(*syscall.Stat_t)
	mode := info.Mode().Perm()
	if mode&0o022 == 0 || mode&0o002 == 0 && t.has(int(is.Gid)) && !listed(path) {
		return nil
	}
	return &fault{path: path, owner: int(is.Uid), mode: info.Mode()}
}

// listed reports whether there is a list of users and groups who may use the file beside its owner and group. Their
// rights show in the mode as the group's.
func listed(path string) bool {
	size, err := unix.Lgetxattr(path, "system.posix_acl_access", nil)
	return err == nil && size > 0
}
