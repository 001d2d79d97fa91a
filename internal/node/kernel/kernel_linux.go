// Package kernel detects the modules and features of the running kernel, and reads and writes its parameters (sysctls).
package kernel

import (
	"bufio"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/slipway/slipway/internal/node/machine"
)

// Kernel describes the running kernel. Its methods look up modules and features.
type Kernel struct {
	m       machine.Machine
	Release string // as uname -r prints it
	Modular bool   // it supports loadable modules
}

// Current returns the kernel that the machine runs.
func Current(m machine.Machine) (Kernel, error) {
	var name unix.Utsname
	if err := unix.Uname(&name); err != nil {
		return Kernel{}, err
	}
	_, err := os.Stat(m.Path("/proc/modules"))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return Kernel{}, err
	}
	return Kernel{m: m, Release: unix.ByteSliceToString(name.Release[:]), Modular: err == nil}, nil
}

// Has reports whether the module is loaded or built in. On a kernel without loadable modules it tries the feature, and
// assumes true if it has no test for it.
func (k Kernel) Has(module string) bool {
	name := strings.ReplaceAll(module, "-", "_")
	if _, err := os.Stat(k.m.Path("/sys/module", name)); err == nil {
		return true
	}
	if k.BuiltIn(module) {
		return true
	}
	if k.Modular {
		return false
	}
	works, known := k.probe(module)
	return works || !known
}

// BuiltIn reports whether the module is part of the kernel itself.
func (k Kernel) BuiltIn(module string) bool { return k.listed("modules.builtin", module) }

// loadable reports whether modprobe would find the module.
func (k Kernel) loadable(module string) bool { return k.Modular && k.listed("modules.dep", module) }

// hasModuleList reports whether depmod has listed the modules of the running kernel.
func (k Kernel) hasModuleList() bool {
	_, err := os.Stat(k.m.Path("/lib/modules", k.Release, "modules.dep"))
	return err == nil
}

// listed looks for the module's file in one of depmod's lists, whose lines begin with
// "kernel/net/bridge/br_netfilter.ko.xz" and may go on after a colon.
func (k Kernel) listed(list, module string) bool {
	f, err := os.Open(k.m.Path("/lib/modules", k.Release, list))
	if err != nil {
		return false
	}
	defer f.Close()
	want := strings.ReplaceAll(module, "-", "_")
	lines := bufio.NewScanner(f)
	lines.Buffer(nil, 1<<20)
	for lines.Scan() {
		file, _, _ := strings.Cut(lines.Text(), ":")
		name, _, _ := strings.Cut(filepath.Base(file), ".ko")
		if strings.ReplaceAll(name, "-", "_") == want {
			return true
		}
	}
	return false
}
