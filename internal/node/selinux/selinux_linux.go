// Package selinux asks the machine's SELinux policy for domains and labels, and manages the labels of files and the
// modules of the policy.
package selinux

import (
	"bytes"
	"compress/bzip2"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/slipway/slipway/internal/base/durable"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/node/machine"
)

// contextFile accepts a write if it is a context that the policy has.
const contextFile = "/sys/fs/selinux/context"

// IsEnabled reports whether SELinux has a policy. It is false in a container, whose selinuxfs is read-only.
func IsEnabled(m machine.Machine) bool {
	return unix.Access(m.Path(contextFile), unix.W_OK) == nil && currentContext(m) != "kernel"
}

// currentContext returns the context of this process. It is "kernel" until a policy is loaded.
func currentContext(m machine.Machine) string {
	return strings.TrimRight(m.FirstLine("/proc/self/attr/current"), "\x00")
}

// IsEnforcing reports whether SELinux denies what its policy does not allow.
func IsEnforcing(m machine.Machine) bool { return m.FirstLine("/sys/fs/selinux/enforce") == "1" }

// FindRuntimeDomain returns the policy's domain for a container runtime, or "" if the policy knows no containers.
func FindRuntimeDomain(m machine.Machine) (string, error) {
	if found, err := hasDomain(m, "spc_t"); err != nil || !found {
		return "", err
	}
	for _, domain := range []string{node.RedHatRuntimeDomain, node.ReferenceRuntimeDomain} {
		if found, err := hasDomain(m, domain); err != nil || found {
			return domain, err
		}
	}
	return "", nil
}

// hasDomain reports whether a system service can run in the domain.
func hasDomain(m machine.Machine, domain string) (bool, error) {
	f, err := os.OpenFile(m.Path(contextFile), os.O_RDWR, 0)
	if err == nil {
		_, err = f.WriteString("system_u:system_r:" + domain + ":s0")
		err = errors.Join(err, f.Close())
	}
	if err != nil && !errors.Is(err, unix.EINVAL) {
		return false, fmt.Errorf("ask SELinux for the domain %s: %w", domain, err)
	}
	return err == nil, nil
}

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

// store is where semodule keeps each policy's modules.
const store = "/var/lib/selinux"

// ReadModule returns the source of a module that [InstallModule] has installed, or "" if there is none.
func ReadModule(m machine.Machine, name string) (string, error) {
	policy := strings.Trim(m.Field("/etc/selinux/config", "SELINUXTYPE="), `"`)
	text, err := os.ReadFile(m.Path(store, policy, "active/modules/400", name, "cil"))
	if err != nil {
		return "", machine.Ignore(fs.ErrNotExist, err)
	}
	if bytes.HasPrefix(text, []byte("BZh")) { // unless semanage.conf turns compression off
		text, err = io.ReadAll(bzip2.NewReader(bytes.NewReader(text)))
	}
	return string(text), err
}

// InstallModule installs or replaces a module, and loads the new policy. That takes some seconds.
func InstallModule(ctx context.Context, m machine.Machine, name, cil string) error {
	source := m.Path("/run", name+".cil") // semodule takes the module's name from the file's
	if err := durable.WriteFile(source, []byte(cil), 0o600); err != nil {
		return err
	}
	return errors.Join(runSemodule(ctx, m, "--install", source), durable.Remove(source))
}

// RemoveModule removes a module if it is installed, and loads the new policy.
func RemoveModule(ctx context.Context, m machine.Machine, name string) error {
	if cil, err := ReadModule(m, name); err != nil || cil == "" {
		return err
	}
	return runSemodule(ctx, m, "--remove", name)
}

// runSemodule runs semodule, and syncs the store and the policy that it has written. semodule stays in the
// caller's domain: Debian 13's policy does not let semodule's own domain label the store.
func runSemodule(ctx context.Context, m machine.Machine, args ...string) error {
	command := append([]string{"runcon", currentContext(m), "semodule"}, args...)
	if _, err := machine.Output(ctx, nil, command...); err != nil {
		return err
	}
	if err := durable.SyncFS(m.Path(store)); err != nil {
		return err
	}
	return durable.SyncFS(m.Path("/etc/selinux"))
}
