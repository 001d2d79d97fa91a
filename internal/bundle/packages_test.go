package bundle

import (
	"context"
	"io"
	"io/fs"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/needtest"
	"github.com/slipway/slipway/internal/bundle/debian"
)

// TestProgramsOfPackagesRun runs, in a root made of an image's Debian layer alone, what pods call
// there: a library or link too few shows here and not in a cluster.
func TestProgramsOfPackagesRun(t *testing.T) {
	needtest.Root(t, "chroot")
	needtest.Program(t, "mmdebstrap", "mmdebstrap")
	programs := map[string][]string{
		"kube-proxy": {"nft --version", "iptables --version", "iptables-save --version", "iptables-restore --version",
			"ip6tables --version", "ip6tables-restore --version", "conntrack --version", "ipset --version", "modprobe --version"},
		"loadbalancer": {"haproxy -v", "keepalived --version", "sh -c true", "bash -c true", "sleep 0"},
		"busybox":      {"sh -c true", "env data-1=x sh -c env", "busybox --list"},
		"test-tools":   {"bash -c true", "curl --version", "dig -v", "getent passwd root", "ip -V", "iperf -v", "nc -h"},
		"nginx":        {"nginx -v"},
	}
	// The cache is that of make bundle. Unpack uses it only while Debian has the same versions.
	d := debian.Unpacker{Lists: "../../distro/debian", Cache: "../../build/cache/debian", Arch: runtime.GOARCH}
	var seen []string
	for _, image := range append(images(), testSuiteOf(t).images...) {
		for _, l := range image.layers {
			if l.debian == "" || slices.Contains(seen, l.debian) {
				continue
			}
			seen = append(seen, l.debian)
			t.Run(l.debian, func(t *testing.T) {
				t.Parallel() // most of it is waiting for Debian's archive
				root := extract(t, d, l)
				if l.debian == "kube-proxy" {
					checkNftBesideOthers(t, root)
				}
				for _, program := range programs[l.debian] {
					out, err := runIn(root, program)
					if err != nil && !strings.HasPrefix(out, "iperf version") { // it always says that it failed
						t.Errorf("%s: %v: %s", program, err, out)
					}
					if strings.HasPrefix(program, "env data-1") && !strings.Contains(out, "data-1=x") {
						t.Errorf("the shell hides a variable: %s", out)
					}
					if program == "busybox --list" {
						checkApplets(t, l, strings.Fields(out))
					}
				}
			})
		}
	}
	if len(seen) != len(programs) {
		t.Errorf("layers need the lists %v, of which some have no programs to try", seen)
	}
}

// checkApplets finds that every program that BusyBox is can be called by its name.
func checkApplets(t *testing.T, l layer, applets []string) {
	for _, name := range applets {
		if l.links["bin/"+name] == "" && name != "busybox" {
			t.Errorf("the image has no link for BusyBox's %s", name)
		}
	}
	if len(l.links) != len(applets)-1 {
		t.Errorf("%d links for %d applets", len(l.links), len(applets)-1)
	}
}

func extract(t *testing.T, d debian.Unpacker, l layer) (root string) {
	t.Helper()
	made, err := d.Unpack(t.Context(), l.debian, event.Discard)
	if err != nil {
		t.Fatal(err)
	}
	if made.Stale {
		t.Fatal("Debian's archive does not answer")
	}
	f, err := os.Open(made.Path)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	files, err := l.tree(nil, f)
	if err != nil {
		t.Fatal(err)
	}
	root = t.TempDir()
	full := files.withParents()
	for _, name := range slices.Sorted(maps.Keys(full)) {
		if err := extractEntry(filepath.Join(root, name), full[name]); err != nil {
			t.Fatal(err)
		}
	}
	return root
}

func extractEntry(path string, e treeEntry) error {
	switch e.mode.Type() {
	case fs.ModeDir:
		return os.Mkdir(path, e.mode.Perm())
	case fs.ModeSymlink:
		return os.Symlink(e.link, path)
	}
	r, err := e.open()
	if err != nil {
		return err
	}
	defer r.Close()
	content, err := io.ReadAll(r)
	if err != nil {
		return err
	}
	return os.WriteFile(path, content, e.mode.Perm())
}

// runIn runs a program by its name on the PATH that images have.
func runIn(root, program string) (string, error) {
	args := strings.Fields(program)
	for _, dir := range []string{"/usr/sbin", "/usr/bin", "/sbin", "/bin"} {
		if _, err := os.Lstat(filepath.Join(root, dir, args[0])); err != nil {
			continue
		}
		cmd := exec.Command(filepath.Join(dir, args[0]), args[1:]...)
		cmd.Err, cmd.Dir = nil, "/" // looked up in root, not here
		cmd.Env = []string{"PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"}
		cmd.SysProcAttr = &syscall.SysProcAttr{Chroot: root}
		out, err := cmd.CombinedOutput()
		return string(out), err
	}
	return "", fs.ErrNotExist
}

func TestPackagesAreUnpackedOnceAndAlike(t *testing.T) {
	needtest.Root(t, "unpack packages")
	needtest.Program(t, "mmdebstrap", "mmdebstrap")
	lists := t.TempDir()
	if err := os.WriteFile(filepath.Join(lists, "list.txt"), []byte("netbase\n"), 0o644); err != nil {
		t.Fatal(err)
	}
	var layers []string
	for range 2 { // each with a cache of its own
		d := debian.Unpacker{Lists: lists, Cache: t.TempDir(), Arch: runtime.GOARCH}
		root, err := d.Unpack(t.Context(), "list", event.Discard)
		if err != nil {
			t.Fatal(err)
		}
		if root.Cached || root.Versions["netbase"] == "" {
			t.Errorf("%+v", root)
		}
		f, err := os.Open(root.Path)
		if err != nil {
			t.Fatal(err)
		}
		defer f.Close()
		files, err := layer{debian: "list"}.tree(nil, f)
		if err != nil {
			t.Fatal(err)
		}
		if _, ok := files["etc/protocols"]; !ok {
			t.Error("no etc/protocols in the tree")
		}
		var out strings.Builder
		if err := files.writeTo(&out); err != nil {
			t.Fatal(err)
		}
		layers = append(layers, out.String())

		again, err := d.Unpack(t.Context(), "list", event.Discard)
		if err != nil || !again.Cached || again.Path != root.Path {
			t.Errorf("again: %+v, %v", again, err)
		}
		testFallback(t, d, root)
	}
	if layers[0] != layers[1] {
		t.Error("the same packages gave different layers")
	}
}

// testFallback unpacks once more where Debian cannot be asked.
func testFallback(t *testing.T, d debian.Unpacker, want debian.Root) {
	t.Helper()
	path := os.Getenv("PATH")
	if err := os.Setenv("PATH", t.TempDir()); err != nil {
		t.Fatal(err)
	}
	defer os.Setenv("PATH", path)
	var warned string
	got, err := d.Unpack(t.Context(), "list", event.SinkFunc(func(e event.Event) {
		if e.Kind == event.Warning {
			warned = e.Message
		}
	}))
	if err != nil || got.Path != want.Path || !got.Stale || !maps.Equal(got.Versions, want.Versions) || !strings.Contains(warned, "earlier build") {
		t.Errorf("%+v, %v, warned %q", got, err, warned)
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := d.Unpack(ctx, "list", event.Discard); err == nil {
		t.Error("a cancelled build fell back on an earlier one")
	}
}
