package selinux

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/slipway/slipway/internal/node/machine"
)

// attribute is the extended attribute that holds a file's label.
const attribute = "security.selinux"

// Label is the SELinux context of a file, such as "system_u:object_r:bin_t:s0".
type Label string

// Type returns the third field of the label. It is the one that decides access, and that restorecon compares.
func (l Label) Type() string {
	if fields := strings.Split(string(l), ":"); len(fields) >= 3 {
		return fields[2]
	}
	return ""
}

// FileClass is a kind of file, by matchpathcon's name for it.
type FileClass string

// The policy can give each kind of file at a path another label.
const (
	File      FileClass = "file"
	Directory FileClass = "dir"
	Link      FileClass = "lnk_file"
)

// LookUpLabels returns the label that the policy gives each of the paths, or "" where it gives none. The paths need
// not exist.
func LookUpLabels(ctx context.Context, class FileClass, paths []string) ([]Label, error) {
	out, err := machine.Output(ctx, nil, append([]string{"matchpathcon", "-N", "-n", "-m", string(class)}, paths...)...)
	if err != nil {
		return nil, err
	}
	var labels []Label
	for line := range strings.Lines(out) {
		label := Label(strings.TrimSpace(line))
		if label.Type() == "" { // <<none>>
			label = ""
		}
		labels = append(labels, label)
	}
	if len(labels) != len(paths) {
		return nil, fmt.Errorf("matchpathcon printed %d labels for %d paths", len(labels), len(paths))
	}
	return labels, nil
}

// ReadLabel returns the label of the file at path, or "" if it has none. It does not follow a symbolic link.
func ReadLabel(path string) (Label, error) {
	buffer := make([]byte, 4096)
	n, err := unix.Lgetxattr(path, attribute, buffer)
	if errors.Is(err, unix.ENODATA) || errors.Is(err, unix.EOPNOTSUPP) {
		return "", nil
	}
	if err != nil {
		return "", &fs.PathError{Op: "read the SELinux label of", Path: path, Err: err}
	}
	return Label(strings.TrimRight(string(buffer[:n]), "\x00")), nil
}

// SetLabel sets the label of the file at path. It does not follow a symbolic link.
func SetLabel(path string, label Label) error {
	if err := unix.Lsetxattr(path, attribute, []byte(label+"\x00"), 0); err != nil {
		return &fs.PathError{Op: "set the SELinux label " + string(label) + " on", Path: path, Err: err}
	}
	return nil
}

// SetLabelOfFile sets the label of an open file. It does nothing on a file system that has one label for all files.
func SetLabelOfFile(f *os.File, label Label) error {
	err := unix.Fsetxattr(int(f.Fd()), attribute, []byte(label+"\x00"), 0)
	if err != nil && !errors.Is(err, unix.EOPNOTSUPP) {
		return &fs.PathError{Op: "set the SELinux label " + string(label) + " on", Path: f.Name(), Err: err}
	}
	return nil
}
