//go:build linux

package lab

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/sys/unix"
)

// With a umask that keeps files to their owner, the machines' users can still enter / and read what is for all.
func TestModesWithAnyUmask(t *testing.T) {
	former := unix.Umask(0o077)
	defer unix.Umask(former)
	l := &Lab{dir: filepath.Join(t.TempDir(), "build", "lab"), state: state{Name: "default", Machines: []Machine{{Name: "a"}}}}
	m := l.instance(0)
	if err := m.makeFolders(); err != nil {
		t.Fatal(err)
	}
	if err := writeFile(filepath.Join(m.root(), "usr/lib/lab/prepare"), nil, 0o755); err != nil {
		t.Fatal(err)
	}
	if err := l.save(); err != nil {
		t.Fatal(err)
	}
	for path, want := range map[string]string{
		l.dir: "drwxr-xr-x", m.upper(): "drwxr-xr-x", filepath.Join(m.root(), "usr/lib"): "drwxr-xr-x",
		filepath.Join(m.root(), "usr/lib/lab/prepare"): "-rwxr-xr-x", filepath.Join(l.dir, stateFile): "-rw-r--r--",
		filepath.Join(m.dir(), "disks", "etcd"): "drwx------",
	} {
		if info, err := os.Stat(path); err != nil || info.Mode().String() != want {
			t.Errorf("%s: %v, %v; want %s", path, info, err, want)
		}
	}
	argv := append(withUsualUmask(), "sh", "-c", "umask")
	if out, err := exec.Command(argv[0], argv[1:]...).Output(); err != nil || strings.TrimSpace(string(out)) != "0022" {
		t.Errorf("tools have the umask %s, %v", out, err)
	}
}
