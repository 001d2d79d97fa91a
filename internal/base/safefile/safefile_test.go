package safefile

import (
	"encoding/binary"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/base/needtest"
)

// Users and groups of a machine: alice has a group of her own, and so has bob, whom the web server's user has joined.
const (
	alice, bob, web, staff = 7001, 7002, 7003, 7004

	passwd = "root:x:0:0::/root:/bin/sh\nalice:x:7001:7001::/:/bin/sh\nbob:x:7002:7002::/:/bin/sh\nweb:x:7003:7003::/:/bin/sh\n"
	group  = "root:x:0:\nalice:x:7001:\nbob:x:7002:web\nstaff:x:7004:alice,bob\n"
)

// entry is one folder, file or link that a test makes.
type entry struct {
	path       string
	user, gid  int
	mode       uint32
	to, inside string // target of a link; content of a file
}

func folder(path string, user, gid int, mode uint32) entry {
	return entry{path: path, user: user, gid: gid, mode: mode}
}
func file(path string, user, gid int, mode uint32) entry {
	return entry{path: path, user: user, gid: gid, mode: mode, inside: "good"}
}
func link(path string, user int, to string) entry { return entry{path: path, user: user, to: to} }

// build makes the entries in a folder that only root can write to. ROOT in the target of a link stands for that folder.
func build(t *testing.T, entries []entry) string {
	t.Helper()
	needtest.Root(t, "give files away")
	root := t.TempDir()
	for _, e := range entries {
		path := filepath.Join(root, e.path)
		var err error
		switch {
		case e.to != "":
			err = os.Symlink(strings.Replace(e.to, "ROOT", root, 1), path)
		case e.inside != "":
			err = os.WriteFile(path, []byte(e.inside), 0o600)
		default:
			err = os.Mkdir(path, 0o700)
		}
		err = errors.Join(err, os.Lchown(path, e.user, e.gid))
		if e.to == "" {
			err = errors.Join(err, syscall.Chmod(path, e.mode))
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	return root
}

func trusting(t *testing.T, users ...int) trusted {
	t.Helper()
	dir := t.TempDir()
	u := trusted{users: users, passwd: filepath.Join(dir, "passwd"), group: filepath.Join(dir, "group")}
	if err := errors.Join(os.WriteFile(u.passwd, []byte(passwd), 0o644), os.WriteFile(u.group, []byte(group), 0o644)); err != nil {
		t.Fatal(err)
	}
	return u
}

// TestWhatOthersCanPlant is refused with the place that is at fault, and what is safe is not.
func TestWhatOthersCanPlant(t *testing.T) {
	home := func(mode uint32) []entry {
		return []entry{folder("home", alice, alice, mode), folder("home/build", alice, alice, mode), file("home/build/b", alice, alice, 0o664)}
	}
	for name, c := range map[string]struct {
		users   []int
		entries []entry
		path    string
		want    string // part of the error; "" for none
	}{
		"root's own":      {[]int{0}, []entry{folder("opt", 0, 0, 0o755), file("opt/b", 0, 0, 0o644)}, "opt/b", ""},
		"planted in /tmp": {[]int{0}, []entry{folder("tmp", 0, 0, 0o1777), file("tmp/b", bob, bob, 0o644)}, "tmp/b", "/tmp/b belongs to user 7002"},
		"root's own, linked into /tmp by another": {[]int{0}, []entry{folder("tmp", 0, 0, 0o1777), file("tmp/b", 0, 0, 0o644)}, "tmp/b", "others can write to ROOT/tmp (owner root, mode 1777)"},
		"in a folder of one's own in /tmp":        {[]int{0}, []entry{folder("tmp", 0, 0, 0o1777), folder("tmp/x", 0, 0, 0o700), file("tmp/x/b", 0, 0, 0o644)}, "tmp/x/b", ""},
		"in another's folder in /tmp":             {[]int{0}, []entry{folder("tmp", 0, 0, 0o1777), folder("tmp/x", bob, bob, 0o755), file("tmp/x/b", 0, 0, 0o644)}, "tmp/x/b", "ROOT/tmp/x belongs to user 7002"},
		"below a folder open to all":              {[]int{0}, []entry{folder("srv", 0, 0, 0o777), folder("srv/x", 0, 0, 0o755), file("srv/x/b", 0, 0, 0o644)}, "srv/x/b", "others can write to ROOT/srv (owner root, mode 0777)"},
		"a file open to all":                      {[]int{0}, []entry{file("b", 0, 0, 0o666)}, "b", "others can write to ROOT/b"},
		"sudo's caller, umask 002":                {[]int{0, alice}, home(0o775), "home/build/b", ""},
		"not sudo's caller":                       {[]int{0}, home(0o755), "home/build/b", "ROOT/home belongs to user 7001"},
		"a group with another member":             {[]int{0, bob}, []entry{folder("home", bob, bob, 0o775), file("home/b", bob, bob, 0o644)}, "home/b", "others can write to ROOT/home"},
		"a group of several":                      {[]int{0, alice}, []entry{folder("share", 0, staff, 0o2775), file("share/b", alice, alice, 0o644)}, "share/b", "others can write to ROOT/share (owner root, mode 0775)"},
		"a group that is not known here":          {[]int{0, alice}, []entry{folder("share", 0, 7999, 0o775), file("share/b", 0, 0, 0o644)}, "share/b", "others can write to ROOT/share"},
		"root's group":                            {[]int{0}, []entry{folder("opt", 0, 0, 0o775), file("opt/b", 0, 0, 0o664)}, "opt/b", ""},
		"a good link":                             {[]int{0}, []entry{folder("opt", 0, 0, 0o755), file("opt/b", 0, 0, 0o644), folder("work", 0, 0, 0o755), link("work/build", 0, "../opt")}, "work/build/b", ""},
		"another's link to a good file":           {[]int{0}, []entry{folder("opt", 0, 0, 0o755), file("opt/b", 0, 0, 0o644), folder("tmp", 0, 0, 0o1777), link("tmp/b", bob, "ROOT/opt/b")}, "tmp/b", "ROOT/tmp/b belongs to user 7002"},
		"a good link to a planted file":           {[]int{0}, []entry{folder("tmp", 0, 0, 0o1777), file("tmp/b", bob, bob, 0o644), link("b", 0, "tmp/b")}, "b", "ROOT/tmp/b belongs to user 7002"},
		"beside a link's target":                  {[]int{0}, []entry{folder("opt", 0, 0, 0o755), folder("opt/x", 0, 0, 0o755), file("opt/b", 0, 0, 0o644), link("x", 0, "opt/x")}, "x/../b", ""},
		"links in a ring":                         {[]int{0}, []entry{link("a", 0, "b"), link("b", 0, "a")}, "a", "too many levels"},
		"a folder":                                {[]int{0}, []entry{folder("b", 0, 0, 0o755)}, "b", "no regular file"},
	} {
		t.Run(name, func(t *testing.T) {
			root := build(t, c.entries)
			f, err := trusting(t, c.users...).open(root + "/" + c.path)
			if c.want != "" {
				if want := strings.Replace(c.want, "ROOT", root, 1); err == nil || !strings.Contains(err.Error(), want) {
					t.Errorf("got %v, want %s", err, want)
				}
				return
			}
			if err != nil {
				t.Fatal(err)
			}
			defer f.Close()
			if text, err := io.ReadAll(f); err != nil || string(text) != "good" {
				t.Errorf("read %q, %v", text, err)
			}
		})
	}
}

// TestListsOfOthersCount: the mode shows what such a list allows as if the group could do it.
func TestListsOfOthersCount(t *testing.T) {
	root := build(t, []entry{folder("home", alice, alice, 0o775), file("home/b", alice, alice, 0o644)})
	home := filepath.Join(root, "home")
	if _, err := trusting(t, 0, alice).open(filepath.Join(home, "b")); err != nil {
		t.Fatal(err)
	}
	// As acl(5) has it: the owner, bob, the group, the mask and all others. https://man7.org/linux/man-pages/man5/acl.5.html
	list := binary.LittleEndian.AppendUint32(nil, 2)
	for _, e := range []struct {
		tag, may uint16
		id       uint32
	}{{1, 7, ^uint32(0)}, {2, 7, bob}, {4, 5, ^uint32(0)}, {16, 7, ^uint32(0)}, {32, 5, ^uint32(0)}} {
		list = binary.LittleEndian.AppendUint16(list, e.tag)
		list = binary.LittleEndian.AppendUint16(list, e.may)
		list = binary.LittleEndian.AppendUint32(list, e.id)
	}
	if err := unix.Lsetxattr(home, "system.posix_acl_access", list, 0); errors.Is(err, unix.ENOTSUP) {
		t.Skip("the file system keeps no such lists")
	} else if err != nil {
		t.Fatal(err)
	}
	if _, err := trusting(t, 0, alice).open(filepath.Join(home, "b")); err == nil || !strings.Contains(err.Error(), home) {
		t.Errorf("got %v", err)
	}
}

// TestSudosCallerIsTrusted, and nobody else because of what the environment says.
func TestSudosCallerIsTrusted(t *testing.T) {
	root := build(t, []entry{folder("home", alice, alice, 0o755), file("home/b", alice, alice, 0o644)})
	path := filepath.Join(root, "home/b")
	for id, want := range map[string]bool{"7001": true, "7002": false, "": false, "x": false} {
		t.Setenv("SUDO_UID", id)
		if err := Check(path); (err == nil) != want {
			t.Errorf("SUDO_UID=%s: %v", id, err)
		}
	}
}

func TestRemedyFits(t *testing.T) {
	for mode, want := range map[uint32]string{0o777: "chmod go-w ROOT/x; or, if you know", 0o1777: "if you know that the file is good, copy it"} {
		root := build(t, []entry{folder("x", 0, 0, mode), file("x/b", 0, 0, 0o644)})
		if err := Check(filepath.Join(root, "x/b")); !errors.Is(err, ErrUnsafe) || !strings.HasPrefix(exit.Remedy(err), strings.Replace(want, "ROOT", root, 1)) {
			t.Errorf("%o: %v", mode, err)
		}
	}
	if err := Check(filepath.Join(t.TempDir(), "gone")); !errors.Is(err, fs.ErrNotExist) {
		t.Error(err)
	}
}

func TestWriteKeepsWhatAFileIs(t *testing.T) {
	dir := t.TempDir()
	path, link := filepath.Join(dir, "known_hosts"), filepath.Join(dir, "link")
	if err := Write(path, []byte("new")); err != nil {
		t.Fatal(err)
	}
	if err := os.Chmod(path, 0o640); err != nil {
		t.Fatal(err)
	}
	owner := os.Getuid()
	if owner == 0 {
		owner = 1
		if err := os.Chown(path, owner, owner); err != nil {
			t.Fatal(err)
		}
	}
	if err := os.Symlink("known_hosts", link); err != nil {
		t.Fatal(err)
	}
	if err := Write(link, []byte("changed")); err != nil {
		t.Fatal(err)
	}
	info, err := os.Lstat(path)
	if err != nil {
		t.Fatal(err)
	}
	if text, err := os.ReadFile(path); err != nil || string(text) != "changed" {
		t.Errorf("%q, %v", text, err)
	}
	if is := int(info.Sys().(*syscall.Stat_t).Uid); info.Mode() != 0o640 || is != owner {
		t.Errorf("mode %v, owner %d; want a file of mode 0640 and owner %d", info.Mode(), is, owner)
	}
	if to, err := os.Readlink(link); err != nil || to != "known_hosts" {
		t.Errorf("the link leads to %q, %v", to, err)
	}
	if left, err := os.ReadDir(dir); err != nil || len(left) != 2 {
		t.Errorf("%v, %v", left, err)
	}
}

func TestWhatAnotherUserPlantedIsRefused(t *testing.T) {
	needtest.Root(t, "give files away")
	shared, precious := t.TempDir(), filepath.Join(t.TempDir(), "shadow")
	file, link := filepath.Join(shared, "file"), filepath.Join(shared, "link")
	if err := errors.Join(os.Chmod(shared, 0o777|os.ModeSticky), os.WriteFile(precious, nil, 0o600), os.WriteFile(file, nil, 0o600),
		os.Symlink(precious, link), os.Lchown(file, stranger, stranger), os.Lchown(link, stranger, stranger)); err != nil {
		t.Fatal(err)
	}
	for _, path := range []string{file, link} {
		if err := WriteSecret(path, []byte("secret"), 0o600); err == nil || !strings.Contains(err.Error(), "belongs to another user") {
			t.Errorf("%s: %v", path, err)
		}
		if text, err := os.ReadFile(path); len(text) > 0 || err != nil && !os.IsPermission(err) { // the kernel may refuse the link, too
			t.Errorf("%s holds %q, %v", path, text, err)
		}
	}
	if text, err := os.ReadFile(precious); err != nil || len(text) > 0 {
		t.Errorf("the link's target holds %q, %v", text, err)
	}
	for range 2 { // the second time, the file exists
		if err := Write(filepath.Join(shared, "own"), nil); err != nil {
			t.Error(err)
		}
	}
}

func TestOnlyRegularFilesAreReplaced(t *testing.T) {
	pipe := filepath.Join(t.TempDir(), "pipe")
	if err := syscall.Mkfifo(pipe, 0o600); err != nil {
		t.Fatal(err)
	}
	if err := Write(pipe, nil); err == nil || !strings.Contains(err.Error(), "not a regular file") {
		t.Errorf("%v", err)
	}
}

const stranger = 54321

// groupFolder returns a folder that another user's group can write to, and a private folder with the empty file "shadow".
func groupFolder(t *testing.T) (shared, private string) {
	needtest.Root(t, "give files away")
	shared, private = t.TempDir(), t.TempDir()
	if err := errors.Join(os.Chown(shared, 0, stranger), os.Chmod(shared, 0o770), os.WriteFile(private+"/shadow", nil, 0o600)); err != nil {
		t.Fatal(err)
	}
	return shared, private
}

func TestWhatAGroupMemberPlantedIsRefused(t *testing.T) {
	shared, private := groupFolder(t)
	home := t.TempDir()
	give := func(path string, made error) error { return errors.Join(made, os.Lchown(path, stranger, stranger)) }
	if err := errors.Join(
		give(shared+"/file", os.WriteFile(shared+"/file", nil, 0o600)),
		give(shared+"/link", os.Symlink(private+"/shadow", shared+"/link")),
		give(shared+"/folderlink", os.Symlink(private, shared+"/folderlink")),
		give(shared+"/folder", os.Mkdir(shared+"/folder", 0o755)),
		give(home, nil), give(home+"/link", os.Symlink(private+"/shadow", home+"/link")),
		os.Symlink(shared+"/link", private+"/own"),
	); err != nil {
		t.Fatal(err)
	}
	for _, path := range []string{
		shared + "/file", shared + "/link", shared + "/folderlink/shadow", shared + "/folderlink/new", shared + "/folder/new",
		home + "/link", private + "/own",
	} {
		for _, err := range []error{Write(path, []byte("text")), WriteSecret(path, []byte("secret"), 0o600)} {
			if err == nil || !strings.Contains(err.Error(), "belongs to another user") {
				t.Errorf("%s: %v", path, err)
			}
		}
		if text, _ := os.ReadFile(path); len(text) > 0 {
			t.Errorf("%s holds %q", path, text)
		}
	}
	for range 2 { // the second time, the file exists
		if err := errors.Join(WriteSecret(shared+"/own", nil, 0o600), WriteSecret(home+"/config", nil, 0o600)); err != nil {
			t.Error(err)
		}
	}
}

func TestEditAcceptsAColleaguesFileButNoLink(t *testing.T) {
	shared, private := groupFolder(t)
	file, link := shared+"/cluster.hcl", shared+"/link"
	if err := errors.Join(os.WriteFile(file, nil, 0o664), os.Symlink(private+"/shadow", link),
		os.Lchown(file, stranger, stranger), os.Lchown(link, stranger, stranger)); err != nil {
		t.Fatal(err)
	}
	if err := Edit(file, []byte("text")); err != nil {
		t.Error(err)
	}
	if err := Edit(link, []byte("text")); err == nil {
		t.Error("another user's link was followed")
	}
}
