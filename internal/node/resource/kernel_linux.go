package resource

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"slices"
	"strings"

	"github.com/slipway/slipway/internal/base/durable"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/node/files"
	"github.com/slipway/slipway/internal/node/inventory"
	"github.com/slipway/slipway/internal/node/kernel"
	"github.com/slipway/slipway/internal/node/machine"
)

// IsOnTrial reports whether id is a sysctl or module whose change must not last through a reboot. See [node.State.Trial].
func (p *Pass) IsOnTrial(id node.ResourceID) bool {
	return p.trial && p.isHost(id) && (id.Kind() == node.KindSysctl || id.Kind() == node.KindModule)
}

type sysctl struct{ *node.Sysctl }

func (s sysctl) id() node.ResourceID { return node.KindSysctl.ID(s.Key) }

// leave reports whether an optional parameter cannot be set here: absent, read-only as in some
// network namespaces, or refused by the kernel before.
func (s sysctl) leave(p *Pass) bool {
	if !s.Optional {
		return false
	}
	if e := p.Inventory.Entry(s.id()); e != nil && e.Refused == s.Value {
		return true
	}
	return !s.isWritable(p)
}

func (s sysctl) isWritable(p *Pass) bool {
	f, err := os.OpenFile(kernel.ParameterPath(p.Machine, s.Key), os.O_WRONLY, 0)
	if err != nil {
		return false
	}
	_ = f.Close() // nothing was written
	return true
}

func (s sysctl) line() string { return s.Key + " = " + s.Value }

func (s sysctl) diff(_ context.Context, p *Pass) (*node.Change, error) {
	got, err := kernel.ReadParameter(p.Machine, s.Key)
	if s.leave(p) && (err != nil || got != kernel.NormalizeValue(s.Value)) {
		return nil, nil
	}
	if errors.Is(err, kernel.ErrNoParameter) && p.awaitsModule() {
		return &node.Change{Action: node.Update, After: s.Value, Reason: "comes with a kernel module"}, nil
	}
	if errors.Is(err, kernel.ErrNoParameter) && s.Host {
		return nil, fmt.Errorf("%w: check its name with sysctl -a, or add its module to the host block", err)
	}
	if err != nil {
		return nil, err
	}
	if s.Host && got != s.Value && !s.isWritable(p) {
		return nil, errors.New("it is read-only on this machine: take it out of the host block")
	}
	if got != kernel.NormalizeValue(s.Value) {
		return &node.Change{Action: node.Update, Before: got, After: s.Value}, nil
	}
	if p.IsOnTrial(s.id()) {
		return nil, nil
	}
	lines, err := p.readConf(sysctlConf)
	if err != nil || slices.Contains(lines, s.line()) {
		return nil, err
	}
	return &node.Change{Action: node.Update, Before: got, After: s.Value, Reason: "not kept over reboots"}, nil
}

// awaitsModule reports whether a module, which may bring parameters with it, is still to be loaded.
func (p *Pass) awaitsModule() bool {
	for id := range p.differs {
		if id.Kind() == node.KindModule {
			return true
		}
	}
	return false
}

func (s sysctl) claim(_ context.Context, p *Pass, e *inventory.Entry) error {
	got, err := kernel.ReadParameter(p.Machine, s.Key)
	if err != nil && !errors.Is(err, kernel.ErrNoParameter) { // what comes with a module has no value from before
		if s.Optional {
			return nil
		}
		return err
	}
	e.Before = got
	return p.claimParents(sysctlConf)
}

func (s sysctl) apply(_ context.Context, p *Pass) error {
	if got, err := kernel.ReadParameter(p.Machine, s.Key); err != nil || got != kernel.NormalizeValue(s.Value) {
		if err := kernel.WriteParameter(p.Machine, s.Key, s.Value); err != nil {
			if !s.Optional {
				return fmt.Errorf("set it to %s: %w", s.Value, err)
			}
			p.Inventory.Entry(s.id()).Refused = s.Value
			p.Emit(event.Event{
				Kind: event.Warning, Subject: string(s.id()),
				Message: "left alone, the kernel refuses " + s.Value + ": " + err.Error(),
			})
			return nil
		}
	}
	return p.editConf(sysctlConf, s.id(), s.line())
}

// releaseSysctl restores the parameter's former value. It only warns if the kernel refuses that: some parameters cannot
// be set back, such as kernel.kexec_load_disabled and vm.dirty_bytes.
func (p *Pass) releaseSysctl(e *inventory.Entry, key string) error {
	if err := p.editConf(sysctlConf, e.ID, ""); err != nil {
		return err
	}
	got, err := kernel.ReadParameter(p.Machine, key)
	if err != nil || e.Before == "" || got == e.Before {
		return machine.Ignore(kernel.ErrNoParameter, err)
	}
	if err := kernel.WriteParameter(p.Machine, key, e.Before); err != nil && e.Refused == "" && !p.IsOnTrial(e.ID) {
		p.Emit(event.Event{
			Kind: event.Warning, Subject: string(e.ID),
			Message: fmt.Sprintf("stays %s until the next reboot, because the kernel refuses %s: %v", got, e.Before, err),
		})
	}
	return nil
}

type module struct{ *node.Module }

func (mod module) id() node.ResourceID { return node.KindModule.ID(mod.Name) }

func (mod module) diff(_ context.Context, p *Pass) (*node.Change, error) {
	k, err := kernel.Current(p.Machine)
	if err != nil {
		return nil, err
	}
	if mod.Host && k.Lacks(mod.Name) {
		return nil, fmt.Errorf("kernel %s has no such module: install it, or take it out of the host block", k.Release)
	}
	if !k.Has(mod.Name) {
		return &node.Change{Action: node.Create, After: "loaded"}, nil
	}
	if !k.Modular || k.BuiltIn(mod.Name) || p.IsOnTrial(mod.id()) {
		return nil, nil
	}
	lines, err := p.readConf(modulesConf)
	if err != nil || slices.Contains(lines, mod.Name) {
		return nil, err
	}
	return &node.Change{Action: node.Update, Before: "loaded", After: "loaded", Reason: "not loaded on boot"}, nil
}

func (mod module) claim(_ context.Context, p *Pass, _ *inventory.Entry) error {
	return p.claimParents(modulesConf)
}

func (mod module) apply(ctx context.Context, p *Pass) error {
	k, err := kernel.Current(p.Machine)
	if err != nil {
		return err
	}
	if !k.Has(mod.Name) {
		if _, err := machine.Output(ctx, nil, "modprobe", "--", mod.Name); err != nil {
			return err
		}
	}
	return p.editConf(modulesConf, mod.id(), mod.Name)
}

// releaseModule keeps the module loaded: something else may have come to need it.
func (p *Pass) releaseModule(id node.ResourceID) error {
	return p.editConf(modulesConf, id, "")
}

// The files that keep parameters and modules over reboots. They are Slipway's alone.
const (
	// Sorted after 99-sysctl.conf, Debian's link to /etc/sysctl.conf: the last file wins.
	sysctlConf  = "/etc/sysctl.d/99-zz-slipway.conf"
	modulesConf = "/etc/modules-load.d/slipway.conf"
)

const confHeader = "# Written by slipway, and read on boot.\n"

// readConf is the file's lines without comments; none where there is no file.
func (p *Pass) readConf(name string) ([]string, error) {
	b, err := os.ReadFile(p.Path(name))
	if err != nil {
		return nil, machine.Ignore(fs.ErrNotExist, err)
	}
	var lines []string
	scanner := bufio.NewScanner(bytes.NewReader(b))
	for scanner.Scan() {
		if line := strings.TrimSpace(scanner.Text()); line != "" && line[0] != '#' {
			lines = append(lines, line)
		}
	}
	return lines, scanner.Err()
}

// editConf replaces the line of the sysctl or module id with line, which may be empty. A file without lines left is
// removed. It does nothing for a setting that is on trial.
func (p *Pass) editConf(name string, id node.ResourceID, line string) error {
	if p.IsOnTrial(id) {
		return nil
	}
	was, err := p.readConf(name)
	if err != nil {
		return err
	}
	lines := slices.DeleteFunc(slices.Clone(was), func(line string) bool {
		key, _, _ := strings.Cut(line, "=")
		return strings.TrimSpace(key) == id.Name()
	})
	if line != "" {
		lines = append(lines, line)
	}
	slices.Sort(lines)
	if len(lines) == 0 {
		return durable.Remove(p.Path(name))
	}
	if slices.Equal(lines, was) {
		return nil
	}
	return files.Replace(p.Path(name), 0o644, os.Getuid(), func(w io.Writer) error {
		_, err := fmt.Fprint(w, confHeader, strings.Join(lines, "\n"), "\n")
		return err
	})
}
