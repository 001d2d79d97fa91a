//go:build linux

package lab

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/slipway/slipway/internal/base/durable"
	"github.com/slipway/slipway/internal/lab/loopdisk"
)

// ensureDisk mounts the machine's root file system, and installs its identity on the first call.
func (m instance) ensureDisk(ctx context.Context) error {
	if err := m.mountRoot(); err != nil {
		return err
	}
	done := filepath.Join(m.dir(), "installed")
	if _, err := os.Stat(done); err == nil {
		return nil
	}
	if err := m.install(ctx); ctx.Err() != nil {
		return fmt.Errorf("install %s: %w", m.Name, ctx.Err())
	} else if err != nil {
		return bootError(fmt.Errorf("install %s: %w", m.Name, err), m)
	}
	return writeFile(done, nil, 0o644)
}

func (m instance) makeFolders() error {
	for _, dir := range []string{m.upper(), m.work(), m.root()} {
		if err := makeFolder(dir, 0o755); err != nil {
			return err
		}
	}
	for dir := range m.disks() {
		if err := makeFolder(dir, 0o700); err != nil {
			return err
		}
	}
	return nil
}

// mountRoot lays the machine's own layer over the base system; idempotent.
func (m instance) mountRoot() error {
	if err := (drive{m}).mount(); err != nil {
		return err
	}
	if err := m.makeFolders(); err != nil {
		return err
	}
	mounts, err := mountsUnder(m.root())
	if err != nil || len(mounts) > 0 {
		return err
	}
	options := "lowerdir=" + m.base() + ",upperdir=" + m.upper() + ",workdir=" + m.work()
	err = unix.Mount("lab-"+m.lab.state.Name, m.root(), "overlay", 0, options)
	if errors.Is(err, unix.EINVAL) {
		return fmt.Errorf("mount overlay for %s: %w: %s must not itself lie on an overlay (such as a container's root); use another --dir", m.Name, err, m.lab.dir)
	}
	if err != nil {
		return fmt.Errorf("mount overlay for %s: %w", m.Name, err)
	}
	return nil
}

// install writes the machine's hostname, machine ID and SSH host key, and authorizes the lab's key.
func (m instance) install(ctx context.Context) error {
	hostKey, err := os.ReadFile(m.hostKey())
	if err != nil {
		return err
	}
	login, err := os.ReadFile(m.lab.PrivateKeyPath() + ".pub")
	if err != nil {
		return err
	}
	password, err := ensurePassword(m.lab.SudoPasswordPath())
	if err != nil {
		return err
	}
	id := make([]byte, 16)
	_, _ = rand.Read(id)
	files := []struct {
		path, content string
		mode          fs.FileMode
	}{
		{"etc/hostname", m.Name + "\n", 0o644},
		{"etc/hosts", "127.0.0.1\tlocalhost\n127.0.1.1\t" + m.Name + "\n::1\tlocalhost ip6-localhost ip6-loopback\n", 0o644},
		{"etc/machine-id", hex.EncodeToString(id) + "\n", 0o444},
		{"etc/resolv.conf", "nameserver " + m.lab.bridge().primary(m.lab.bridge().address).String() + "\n", 0o644},
		{"etc/ssh/ssh_host_ed25519_key", string(hostKey), 0o600},
		{"root/.ssh/authorized_keys", string(login), 0o600},
		{"home/ops/.ssh/authorized_keys", string(login), 0o600},
		{"home/admin/.ssh/authorized_keys", string(login), 0o600},
	}
	for _, f := range files {
		if err := writeFile(filepath.Join(m.root(), f.path), []byte(f.content), f.mode); err != nil {
			return err
		}
	}
	const own = `for u in root ops admin; do h=$(getent passwd $u | cut -d: -f6); chmod 0700 $h/.ssh; chown -R $u: $h/.ssh; done`
	if err := run(ctx, "", "chroot", m.root(), "/bin/sh", "-c", own); err != nil {
		return err
	}
	if m.kind().xfs {
		if err := run(ctx, "", "cp", "--archive", filepath.Join(m.base(), "var")+"/.", m.varDisk()); err != nil {
			return err
		}
	}
	return run(ctx, "ops:"+password+"\n", "chroot", m.root(), "chpasswd")
}

// mountsUnder lists the mount points at or below dir, the deepest last.
func mountsUnder(dir string) ([]string, error) {
	raw, err := os.ReadFile("/proc/self/mountinfo")
	if err != nil {
		return nil, err
	}
	unescape := strings.NewReplacer(`\040`, " ", `\011`, "\t", `\012`, "\n", `\134`, `\`)
	var found []string
	for line := range strings.Lines(string(raw)) {
		fields := strings.Fields(line)
		if len(fields) < 5 {
			continue
		}
		at := unescape.Replace(fields[4])
		if at == dir || strings.HasPrefix(at, dir+"/") {
			found = append(found, at)
		}
	}
	return found, nil
}

// removeTree unmounts all that is mounted at or below dir and removes it. It never crosses a mount:
// what cannot be unmounted stays, with the error that says so.
func removeTree(dir string) error {
	if err := unmountAll(dir); err != nil {
		return err
	}
	return os.RemoveAll(dir)
}

// unmountAll unmounts all that is mounted at or below dir, the latest mount first.
func unmountAll(dir string) error {
	mounts, err := mountsUnder(dir)
	if err != nil {
		return err
	}
	for i := len(mounts) - 1; i >= 0; i-- {
		err := unix.Unmount(mounts[i], 0)
		for try := 0; errors.Is(err, unix.EBUSY) && try < 100; try++ { // the last user may just be going
			time.Sleep(20 * time.Millisecond)
			err = unix.Unmount(mounts[i], 0)
		}
		if err != nil {
			return fmt.Errorf("unmount %s: %w", mounts[i], err)
		}
	}
	return nil
}

// loopDiskSize is what a machine sees. The file takes only the space that the machine has used.
const loopDiskSize = 20 << 30

// drive holds all that a machine writes: a folder of the host, or a loop disk.
type drive struct{ instance }

func (d drive) path() string {
	if d.hasLoopDisk() {
		return filepath.Join(d.dir(), "disk")
	}
	return d.dir()
}

func (d drive) loopDisk() loopdisk.Disk {
	return loopdisk.Disk{Image: filepath.Join(d.dir(), "disk.img"), Dir: d.path(), XFS: d.kind().xfs}
}

// cutMark exists from the start of a power cut until the disk is copied. The next command finishes a cut that was killed.
func (d drive) cutMark() string { return filepath.Join(d.dir(), "cut") }

// mount mounts the machine's loop disk, if it has one that is not mounted.
func (d drive) mount() error {
	if !d.hasLoopDisk() {
		return nil
	}
	if err := d.finishCut(); err != nil {
		return err
	}
	if mounts, err := mountsUnder(d.path()); err != nil || len(mounts) > 0 {
		return err
	}
	if err := makeFolder(d.path(), 0o755); err != nil {
		return err
	}
	if err := d.loopDisk().Mount(loopDiskSize); err != nil {
		return fmt.Errorf("mount the disk of %s: %w", d.Name, err)
	}
	return nil
}

// flush runs before a boot. No later cut may lose the installation, or what was written before a clean shutdown.
func (d drive) flush() error {
	if !d.hasLoopDisk() {
		return nil
	}
	return durable.SyncFS(d.path())
}

// cutPower switches the machine off at once. A loop disk loses all that was not synced. It is idempotent.
func (d drive) cutPower() error {
	if !d.hasLoopDisk() {
		return d.powerOff()
	}
	if err := d.finishCut(); err != nil {
		return err
	}
	pids, err := d.cgroup().processes()
	if err != nil {
		return err
	}
	if len(pids) == 0 {
		return d.powerOff()
	}
	if err := writeFile(d.cutMark(), nil, 0o644); err != nil {
		return err
	}
	// The processes are stopped, so that none sees the disk fail. They are killed after the cut: a container that ends
	// unmounts its overlay, and that would sync the disk.
	for _, pid := range pids {
		if err := sendSignal(pid, unix.SIGSTOP); err != nil {
			return fmt.Errorf("cut the power of %s: stop process %d: %w", d.Name, pid, err)
		}
	}
	return errors.Join(d.loopDisk().Cut(), d.mountRoot()) // mountRoot finishes the cut, also if this one failed
}

// finishCut ends the processes of a machine whose power was cut, and replaces its disk with a copy.
func (d drive) finishCut() error {
	if _, err := os.Stat(d.cutMark()); errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	for _, step := range []func() error{
		d.powerOff,
		d.removeRuntime,
		func() error { return unmountAll(d.root()) },
		func() error { return unmountAll(d.path()) },
		d.loopDisk().Copy,
	} {
		if err := step(); err != nil {
			return fmt.Errorf("cut the power of %s: %w", d.Name, err)
		}
	}
	return os.Remove(d.cutMark())
}

// makeFolder makes a folder, and those above it that are not there, with this mode whatever the caller's umask. The
// folder over a machine's base system is the machine's /, which every user there must be able to enter.
func makeFolder(path string, mode fs.FileMode) error {
	if info, err := os.Stat(path); err == nil && info.IsDir() {
		return nil
	}
	if err := makeFolder(filepath.Dir(path), 0o755); err != nil {
		return err
	}
	if err := os.Mkdir(path, mode); err != nil {
		if info, gone := os.Stat(path); gone == nil && info.IsDir() { // another lab's up was faster
			return nil
		}
		return err
	}
	return os.Chmod(path, mode)
}

// withUsualUmask returns a command prefix that sets umask 022, so that all users of a machine can read the files that a
// tool creates.
func withUsualUmask() []string { return []string{"/bin/sh", "-c", `umask 022; exec "$@"`, "sh"} }
