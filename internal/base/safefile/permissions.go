package safefile

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/user"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"

	accounts "github.com/moby/sys/user"
	"golang.org/x/sys/unix"

	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/base/sanitize"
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

// trusted are the users whose files may be used.
type trusted struct {
	users  []int
	passwd string // path
	group  string // path
}

// caller returns the trusted users: root, the current user and, under sudo, the user who called sudo.
func caller() trusted {
	t := trusted{users: []int{0}, passwd: "/etc/passwd", group: "/etc/group"}
	if id := os.Geteuid(); id != 0 {
		t.users = append(t.users, id)
	} else if id, err := strconv.Atoi(os.Getenv("SUDO_UID")); err == nil && id > 0 {
		t.users = append(t.users, id)
	}
	return t
}

// has reports whether nobody is in the group but trusted users. Many systems give each user a group of the same name,
// and let it write to whatever the user makes.
func (t trusted) has(gid int) bool {
	if gid == 0 {
		return true // by the same rule as sudo's
	}
	groups, err := accounts.ParseGroupFileFilter(t.group, func(g accounts.Group) bool { return g.Gid == gid })
	if err != nil || len(groups) == 0 {
		return false // who is in it only a directory such as LDAP knows
	}
	var named []string
	for _, g := range groups {
		named = append(named, g.List...)
	}
	members, err := accounts.ParsePasswdFileFilter(t.passwd, func(u accounts.User) bool { return u.Gid == gid || slices.Contains(named, u.Name) })
	if err != nil {
		return false
	}
	known := map[string]bool{"": true}
	for _, m := range members {
		if !slices.Contains(t.users, m.Uid) {
			return false
		}
		known[m.Name] = true
	}
	return !slices.ContainsFunc(named, func(name string) bool { return !known[name] })
}

// names are the trusted users for people to read: "root and alice".
func (t trusted) names() string {
	var out []string
	for _, id := range t.users {
		out = append(out, nameOf(id))
	}
	return strings.Join(out, " and ")
}

func nameOf(id int) string {
	if u, err := user.LookupId(strconv.Itoa(id)); err == nil {
		return u.Username
	}
	return "user " + strconv.Itoa(id)
}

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
		open = append(open, sanitize.ShellWord(f.path))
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
