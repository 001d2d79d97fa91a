package safefile

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/slipway/slipway/internal/base/needtest"
)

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
