package rmtree

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"

	"golang.org/x/sys/unix"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// eachKernel runs test with and without openat2, in a mount namespace of its own, with files below root.
func eachKernel(t *testing.T, files []string, test func(t *testing.T, root string, open opener)) {
	for name, open := range map[string]opener{"openat2": openInMount, "before Linux 5.6": openAndCompare} {
		t.Run(name, func(t *testing.T) {
			if testing.Short() || os.Getuid() != 0 {
				t.Skip("needs root to make a mount namespace: run it as root, without -short")
			}
			runtime.LockOSThread() // the thread ends with the test, and the namespace with it
			must(t, unix.Unshare(unix.CLONE_NEWNS))
			must(t, unix.Mount("", "/", "", unix.MS_REC|unix.MS_PRIVATE, ""))
			root := t.TempDir()
			must(t, unix.Mount("tmpfs", root, "tmpfs", 0, ""))
			t.Cleanup(func() { must(t, unix.Unmount(root, unix.MNT_DETACH)) })
			for _, file := range files {
				must(t, os.MkdirAll(filepath.Dir(root+file), 0o755))
				must(t, os.WriteFile(root+file, nil, 0o644))
			}
			test(t, root, open)
		})
	}
}

// wantFiles compares all below root that is no directory.
func wantFiles(t *testing.T, root string, want ...string) {
	t.Helper()
	var got []string
	must(t, filepath.WalkDir(root, func(path string, e fs.DirEntry, err error) error {
		if err == nil && !e.IsDir() {
			got = append(got, path[len(root):])
		}
		return err
	}))
	if !slices.Equal(got, want) {
		t.Errorf("left: %q, want %q", got, want)
	}
}

func wantMounts(t *testing.T, err error, want ...string) {
	t.Helper()
	var mounted *MountError
	if !errors.As(err, &mounted) || !slices.Equal(slices.Sorted(slices.Values(mounted.Points)), want) {
		t.Errorf("got %v, want the mount points %q", err, want)
	}
}

func TestMountsStay(t *testing.T) {
	files := []string{"/claim/data", "/file", "/tree/a/bind/hidden", "/tree/a/file", "/tree/a/x", "/tree/b/c/x", "/tree/disk/hidden"}
	eachKernel(t, files, func(t *testing.T, root string, open opener) {
		must(t, unix.Mount(root+"/claim", root+"/tree/a/bind", "", unix.MS_BIND, "")) // the same device as the tree
		must(t, unix.Mount(root+"/file", root+"/tree/a/file", "", unix.MS_BIND, ""))
		must(t, unix.Mount("tmpfs", root+"/tree/disk", "tmpfs", 0, ""))
		must(t, os.WriteFile(root+"/tree/disk/data", nil, 0o644))
		must(t, os.Symlink(".", root+"/link"))

		tree := root + "/link/tree"
		wantMounts(t, removeAll(tree+"/disk/", open), tree+"/disk")
		wantMounts(t, removeAll(tree, open), tree+"/a/bind", tree+"/a/file", tree+"/disk")
		wantFiles(t, root, "/claim/data", "/file", "/link", "/tree/a/bind/data", "/tree/a/file", "/tree/disk/data")

		for _, point := range []string{"/a/bind", "/a/file", "/disk"} {
			must(t, unix.Unmount(tree+point, 0))
		}
		must(t, removeAll(tree, open))
		if _, err := os.Lstat(tree); !errors.Is(err, fs.ErrNotExist) {
			t.Errorf("the tree is still there: %v", err)
		}
	})
}

func TestLinksAreNotFollowed(t *testing.T) {
	eachKernel(t, []string{"/claim/data", "/tree/x"}, func(t *testing.T, root string, open opener) {
		must(t, os.Symlink(root+"/claim", root+"/tree/link"))
		must(t, os.Symlink(root+"/claim", root+"/link"))
		for _, path := range []string{"/tree", "/link/", "/absent", "/absent/below"} {
			must(t, removeAll(root+path, open))
		}
		wantFiles(t, root, "/claim/data")
	})
}

func TestFailuresAreReported(t *testing.T) {
	eachKernel(t, []string{"/tree/a/x"}, func(t *testing.T, root string, open opener) {
		must(t, unix.Mount("", root, "", unix.MS_REMOUNT|unix.MS_RDONLY, ""))
		var failed *fs.PathError
		if err := removeAll(root+"/tree", open); !errors.Is(err, unix.EROFS) || !errors.As(err, &failed) || failed.Path != root+"/tree/a/x" {
			t.Errorf("on a read-only file system: %v", err)
		}
		t.Chdir(root + "/tree/a")
		for _, path := range []string{"", ".", ".."} {
			if err := removeAll(path, open); !errors.Is(err, unix.EINVAL) {
				t.Errorf("%q: %v", path, err)
			}
		}
	})
}

// TestDeepTreeNeedsLittleMemory: a pod can make such a tree in its volume.
func TestDeepTreeNeedsLittleMemory(t *testing.T) {
	const depth = 900 // below the usual limit of open files
	root, name := t.TempDir(), strings.Repeat("d", 255)
	t.Chdir(root)
	for range depth {
		must(t, unix.Mkdir(name, 0o700))
		must(t, unix.Chdir(name))
	}
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	must(t, RemoveAll(filepath.Join(root, name)))
	runtime.ReadMemStats(&after)
	if perLevel := (after.TotalAlloc - before.TotalAlloc) / depth; perLevel > 32<<10 {
		t.Errorf("%d bytes for each level", perLevel)
	}
}
