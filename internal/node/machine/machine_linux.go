// Package machine gives access to the machine that this process runs on: its paths, small files, mounts and programs.
package machine

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/slipway/slipway/internal/base/blob"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/layout"
)

// Machine is the machine that this process runs on, with the root of its file system and the sink for its events. The
// zero value is the real machine.
type Machine struct {
	Root string     // put before every path; "" on a real machine, a temporary directory in tests
	Sink event.Sink // progress; nil drops it

	Operation string // the caller's node.Operation as JSON; "" for a command run by hand
}

// Path joins elem to an absolute path, and prefixes it with [Machine.Root].
func (m Machine) Path(elem ...string) string {
	return filepath.Join(append([]string{m.Root, "/"}, elem...)...)
}

// Emit sends e to [Machine.Sink], unless that is nil.
func (m Machine) Emit(e event.Event) {
	if m.Sink != nil {
		m.Sink.Emit(e)
	}
}

// Exists reports whether anything is at path. A dangling symbolic link counts.
func (m Machine) Exists(path string) bool {
	_, err := os.Lstat(m.Path(path))
	return err == nil
}

// FirstLine returns the trimmed first line of the file at path, or "" if the file cannot be read.
func (m Machine) FirstLine(path string) string {
	b, _ := os.ReadFile(m.Path(path))
	line, _, _ := strings.Cut(string(b), "\n")
	return strings.TrimSpace(line)
}

// Field returns the trimmed rest of the first line that starts with name, such as "MemTotal:", in the file at path. It
// returns "" if there is none.
func (m Machine) Field(path, name string) string {
	b, _ := os.ReadFile(m.Path(path))
	for _, line := range strings.Split(string(b), "\n") {
		if value, ok := strings.CutPrefix(line, name); ok {
			return strings.TrimSpace(value)
		}
	}
	return ""
}

// Output runs a program to its end and returns its standard output.
// An error quotes the end of what the program wrote to standard error.
func Output(ctx context.Context, stdin io.Reader, argv ...string) (string, error) {
	var stdout, stderr bytes.Buffer
	cmd := exec.CommandContext(ctx, argv[0], argv[1:]...)
	cmd.Stdin, cmd.Stdout, cmd.Stderr = stdin, &stdout, &stderr
	if err := cmd.Run(); err != nil {
		if ctx.Err() != nil {
			err = context.Cause(ctx)
		}
		if said := Tail(stderr.String(), 2000); said != "" {
			err = fmt.Errorf("%w: %s", err, said)
		}
		return stdout.String(), fmt.Errorf("%s: %w", strings.Join(argv, " "), err)
	}
	return stdout.String(), nil
}

// Tail returns the last n bytes of s without surrounding white space. It prefixes "…" if it cut anything.
func Tail(s string, n int) string {
	s = strings.TrimSpace(s)
	if len(s) > n {
		s = "…" + strings.ToValidUTF8(s[len(s)-n:], "")
	}
	return s
}

// Ignore returns nil if err matches expected by errors.Is, and err otherwise.
func Ignore(expected, err error) error {
	if errors.Is(err, expected) {
		return nil
	}
	return err
}

// MountPoints lists the mount points that this process sees, in the order in which they were mounted.
// They contain no links: compare them with what [Resolve] returns.
func MountPoints() (points []string, err error) {
	mounts, err := readMounts()
	for _, m := range mounts {
		points = append(points, m.point)
	}
	return points, err
}

// IsWholeFileSystem reports whether a file system is mounted at path, and not only one of its directories.
func IsWholeFileSystem(path string) (bool, error) {
	mounts, err := readMounts()
	path = Resolve(path)
	for _, m := range slices.Backward(mounts) { // the last one hides the others
		if m.point == path {
			return m.root == "/", nil
		}
	}
	return false, err
}

// mountEntry says which directory of a file system, root, appears at point.
type mountEntry struct{ root, point string }

func readMounts() (mounts []mountEntry, _ error) {
	b, err := os.ReadFile("/proc/self/mountinfo")
	for line := range strings.Lines(string(b)) {
		// id parent major:minor root mountpoint …
		if fields := strings.Split(line, " "); len(fields) > 4 {
			mounts = append(mounts, mountEntry{root: UnescapeMountPoint(fields[3]), point: UnescapeMountPoint(fields[4])})
		}
	}
	return mounts, err
}

// UnescapeMountPoint decodes a path in mountinfo or fstab.
func UnescapeMountPoint(field string) string {
	return strings.NewReplacer(`\040`, " ", `\011`, "\t", `\012`, "\n", `\134`, `\`).Replace(field)
}

// Resolve returns the absolute path without symbolic links. The path need not exist, nor the target of a link in it.
func Resolve(path string) string {
	links := 40 // the kernel's limit, which ends a loop
	return resolve(filepath.Clean(path), &links)
}

func resolve(path string, links *int) string {
	if whole, err := filepath.EvalSymlinks(path); err == nil {
		return whole
	}
	dir := resolve(filepath.Dir(path), links)
	path = filepath.Join(dir, filepath.Base(path))
	target, err := os.Readlink(path)
	if err != nil || *links == 0 {
		return path
	}
	*links--
	if !filepath.IsAbs(target) {
		target = filepath.Join(dir, target)
	}
	return resolve(filepath.Clean(target), links)
}

// Within reports whether path is dir or below it. Both must be clean.
func Within(path, dir string) bool {
	return path == dir || strings.HasPrefix(path, strings.TrimSuffix(dir, "/")+"/")
}

// BlobsDirName is the name of the blob store's directory inside [layout.Containerd]. The store is there if containerd
// has a mount of its own.
const BlobsDirName = "slipway-blobs"

// Blobs returns the machine's blob store. It is on the same mount as containerd's content store, so that blobs can be
// hard-linked there.
func (m Machine) Blobs() blob.Store {
	if home, err := mountOf(m.Path(layout.Home)); err == nil {
		if runtime, err := mountOf(m.Path(layout.Containerd)); err == nil && runtime != home {
			return blob.Store{Dir: m.Path(layout.Containerd, BlobsDirName)}
		}
	}
	return blob.Store{Dir: m.Path(layout.Home, "blobs")}
}

// mount tells mounts apart: links reach from one to another not even on the same device.
type mount struct {
	id           uint64 // 0 on kernels before 5.8
	major, minor uint32
}

// mountOf returns the mount that holds path, or its nearest existing parent.
func mountOf(path string) (mount, error) {
	var st unix.Statx_t
	err := unix.Statx(unix.AT_FDCWD, path, 0, unix.STATX_MNT_ID, &st)
	for errors.Is(err, fs.ErrNotExist) && path != "/" {
		path = filepath.Dir(path)
		err = unix.Statx(unix.AT_FDCWD, path, 0, unix.STATX_MNT_ID, &st)
	}
	return mount{st.Mnt_id, st.Dev_major, st.Dev_minor}, err
}
