//go:build linux

package lab

import (
	"bytes"
	"context"
	_ "embed"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/exit"
)

// Up creates the lab that c describes, and waits until every machine has booted. In an existing lab, it starts stopped
// machines and adds new ones, but never changes or removes a machine. After a failure, a later Up continues, or
// [Lab.Down] cleans up. It needs root, and refuses a directory that holds other files but no lab.
func Up(ctx context.Context, c Config, sink event.Sink) (*Lab, error) {
	begin := time.Now()
	c, err := c.complete()
	if err != nil {
		return nil, err
	}
	if err := requireOwnDir(c.Dir); err != nil {
		return nil, err
	}
	if err := errors.Join(requireRoot(), requireTools(toolNspawn, toolNsenter)); err != nil {
		return nil, err
	}
	for _, m := range c.Nodes {
		if m.kind().xfs {
			err = requireTools(toolMkfsXFS, toolMount)
		} else if m.LoopDisk {
			err = requireTools(toolMkfs, toolMount)
		}
		if err != nil {
			return nil, err
		}
	}
	sink = event.On(sink, "", "lab")
	bases, err := ensureBases(ctx, c, sink)
	if err != nil {
		return nil, err
	}
	l, err := declare(c, bases)
	if err != nil {
		return nil, err
	}
	if err := raiseLimits(); err != nil {
		return nil, fmt.Errorf("lab %s: %w", l.state.Name, err)
	}
	if err := l.make(ctx, sink); err != nil {
		return nil, fmt.Errorf("lab %s: %w", l.state.Name, err)
	}
	sink.Emit(event.Event{Kind: event.Done, Subject: "lab " + l.state.Name, Message: fmt.Sprintf("%d machines up in %.1f s", len(l.state.Machines), time.Since(begin).Seconds())})
	return l, nil
}

// requireOwnDir refuses a directory that holds other files but no lab, because Down deletes the whole directory.
func requireOwnDir(dir string) error {
	entries, err := os.ReadDir(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	if slices.ContainsFunc(entries, func(e fs.DirEntry) bool { return e.Name() == stateFile }) {
		return nil
	}
	for _, e := range entries {
		if !precedesState(e.Name()) {
			return fmt.Errorf("%s holds %s but no lab, and `slipway lab down` would delete all of it: "+
				"empty the folder, or use another --dir", dir, e.Name())
		}
	}
	return nil
}

// precedesState reports whether Up makes a file of that name before the state file: the lock, or the state file while
// it is half written.
func precedesState(name string) bool {
	return name == lockFile || strings.HasPrefix(name, "."+stateFile)
}

// declare writes down what is about to be made, so that Down can undo whatever part gets done.
func declare(c Config, bases map[string]string) (*Lab, error) {
	if err := makeFolder(c.Dir, 0o755); err != nil {
		return nil, err
	}
	l := &Lab{dir: c.Dir, state: state{Version: stateVersion, Name: c.Name, Subnet: c.Subnet, NAT: c.NAT, IPv6Only: c.IPv6Only}}
	unlock, err := l.lock()
	if err != nil {
		return nil, err
	}
	defer unlock()
	switch former, err := Open(c.Dir); {
	case errors.Is(err, ErrNoLab):
		if l.state.Parents, err = findCgroupParents(c.Name); err != nil {
			return nil, err
		}
	case err != nil:
		return nil, err
	case former.state.IPv6Only != c.IPv6Only:
		return nil, fmt.Errorf("%s holds a lab with --ipv6-only=%v: take it down first, or use another --dir", c.Dir, former.state.IPv6Only)
	case former.state.Name != c.Name || former.state.Subnet != c.Subnet || former.state.NAT != c.NAT:
		return nil, fmt.Errorf("%s holds lab %s on %s (NAT %v), not %s on %s (NAT %v): take it down first, or use another --dir",
			c.Dir, former.state.Name, former.state.Subnet, former.state.NAT, c.Name, c.Subnet, c.NAT)
	default:
		l.state = former.state
	}
	maps.Copy(bases, l.state.Bases) // a machine keeps the base system that it was made from
	l.state.Bases = bases
	l.state.Restart, l.state.BMC = c.Restart, c.BMC
	if err := l.add(c.Nodes); err != nil {
		return nil, err
	}
	return l, l.save()
}

// add appends the machines that the lab does not have yet.
func (l *Lab) add(machines []Machine) error {
	for _, m := range machines {
		have, err := l.machine(m.Name)
		if m.Kind == "" || m.kind() == have.kind() {
			m.Kind = have.Kind
		}
		switch {
		case err != nil:
			l.state.include(m)
		case have.Kind != m.Kind:
			return fmt.Errorf("machine %s exists as %s, not as %s: remove it first with `slipway lab down %[1]s`",
				m.Name, have.kind().name, m.Kind)
		case have.LoopDisk != m.LoopDisk:
			return fmt.Errorf("machine %s exists with --loop-disks=%t: use the same, or take the lab down first",
				m.Name, have.LoopDisk)
		case have.Machine != m:
			return fmt.Errorf("machine %s exists with %s, %d bytes of memory and %g processors (0 is no limit), not with %s, %d and %g: take the lab down first",
				m.Name, have.Address, have.Memory, have.CPUs, m.Address, m.Memory, m.CPUs)
		}
	}
	all := Config{Subnet: l.state.Subnet, Nodes: l.state.Machines} // a new one may take an old one's address
	return all.checkNodes()
}

func (l *Lab) make(ctx context.Context, sink event.Sink) error {
	unlock, err := l.lock()
	if err != nil {
		return err
	}
	err = l.makeLocked(ctx)
	unlock()
	if err != nil {
		return err
	}
	return awaitAll(ctx, l.instances(), sink)
}

// awaitAll waits until all machines have booted.
func awaitAll(ctx context.Context, machines []instance, sink event.Sink) error {
	var wait errgroup.Group
	faults := make([]error, len(machines))
	for i, m := range machines {
		wait.Go(func() error {
			defer exit.OnPanic()
			faults[i] = m.ready(ctx, sink)
			return nil
		})
	}
	_ = wait.Wait()
	return errors.Join(faults...)
}

func (l *Lab) makeLocked(ctx context.Context) error {
	if _, err := ensureKey(l.PrivateKeyPath(), "slipway lab "+l.state.Name); err != nil { // not a message
		return err
	}
	if _, err := ensurePassword(l.SudoPasswordPath()); err != nil {
		return err
	}
	if err := l.writeClientFiles(); err != nil {
		return err
	}
	if err := l.bridge().ensure(); err != nil {
		return err
	}
	if err := (bmc{l}).ensure(); err != nil {
		return fmt.Errorf("start the BMC: %w", err)
	}
	for _, m := range l.instances() {
		if err := ctx.Err(); err != nil {
			return err
		}
		if err := m.ensureDisk(ctx); err != nil {
			return err
		}
		if err := m.powerOn(); err != nil {
			return err
		}
	}
	return nil
}

// searchPath is where tools are looked for, on the host and inside machines alike.
const searchPath = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"

// tool is a program of the host and the Debian package that has it.
type tool struct{ name, apt string }

var (
	toolMmdebstrap = tool{"mmdebstrap", "mmdebstrap"}
	toolMkfs       = tool{"mkfs.ext4", "e2fsprogs"}
	toolMkfsXFS    = tool{"mkfs.xfs", "xfsprogs"}
	toolUnshare    = tool{"unshare", "util-linux"}
	toolMount      = tool{"mount", "mount"}
	toolNspawn     = tool{"systemd-nspawn", "systemd-container"}
	toolNsenter    = tool{"nsenter", "util-linux"}
)

// requireRoot refuses anyone who cannot make namespaces, mounts and bridges.
func requireRoot() error {
	if os.Geteuid() != 0 {
		return errors.New("a lab needs root, for mounts, network namespaces and systemd-nspawn: run this with sudo")
	}
	return nil
}

// requireTools names every missing tool and how to install it.
func requireTools(tools ...tool) error {
	var faults []error
	for _, t := range tools {
		if _, err := lookTool(t.name); err != nil {
			faults = append(faults, fmt.Errorf("%s is not installed: `apt-get install %s`", t.name, t.apt))
		}
	}
	return errors.Join(faults...)
}

// lookTool searches searchPath: sudo and su often leave the sbin folders out of PATH.
func lookTool(name string) (string, error) {
	for _, dir := range filepath.SplitList(searchPath) {
		path := filepath.Join(dir, name)
		if info, err := os.Stat(path); err == nil && info.Mode()&0o111 != 0 && !info.IsDir() {
			return path, nil
		}
	}
	return "", fmt.Errorf("%s: %w", name, exec.ErrNotFound)
}

//go:embed check.sh
var checkScript string

// Check runs a script in the named machine that tests the kernel features that containerd and Kubernetes need. The
// error says which one does not work. The script leaves nothing behind.
func (l *Lab) Check(ctx context.Context, name string) error {
	cmd, err := l.Command(ctx, name, "/bin/sh", "-s")
	if err != nil {
		return err
	}
	var said bytes.Buffer
	cmd.Stdin, cmd.Stdout, cmd.Stderr = strings.NewReader(checkScript), &said, &said
	if err := cmd.Run(); err != nil {
		return fmt.Errorf("check %s: %w: %s", name, err, tail(said.Bytes(), 1024))
	}
	return nil
}
