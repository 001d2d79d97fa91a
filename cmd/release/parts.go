package main

import (
	"cmp"
	"debug/buildinfo"
	"fmt"
	"maps"
	"os/exec"
	"path"
	"runtime/debug"
	"slices"
	"strings"

	"github.com/slipway/slipway/internal/bundle"
)

// parts is all that a release is made of.
type parts struct {
	programs []program
	debian   map[string][]debianPackage // by the file of the release that has them
}

type debianPackage struct{ name, version, arch string }

// program is a compiled program, and the modules that are in it.
type program struct {
	name    string
	in      string // file of the release
	golang  string // release of Go
	modules []module
}

type module struct{ path, version string }

func (m module) String() string { return m.path + "@" + m.version }

// addBundle notes a bundle's programs and Debian packages.
func (p *parts) addBundle(file, arch string, made bundle.Report) error {
	for _, name := range slices.Sorted(maps.Keys(made.Executables)) {
		if err := p.addProgram(name, file, made.Executables[name]); err != nil {
			return err
		}
	}
	linked, err := linkedLibraries(arch)
	if err != nil {
		return err
	}
	if p.debian == nil {
		p.debian = map[string][]debianPackage{}
	}
	for _, versions := range []map[string]string{made.Debian, linked} {
		for _, name := range slices.Sorted(maps.Keys(versions)) {
			p.debian[file] = append(p.debian[file], debianPackage{name, versions[name], arch})
		}
	}
	return nil
}

// addLocalPath adds the module of local-path-provisioner to the add-ons of a bundle. Go does not record it, because
// an overlay renames its only package.
func (p *parts) addLocalPath(file, version string) error {
	i := slices.IndexFunc(p.programs, func(x program) bool { return x.in == file && x.name == "coredns" })
	if i < 0 || version == "" {
		return fmt.Errorf("%s: expected a program coredns that holds local-path-provisioner", file)
	}
	p.programs[i].modules = append(p.programs[i].modules, module{"github.com/rancher/local-path-provisioner", "v" + version})
	return nil
}

// addProgram reads from a program which modules are in it.
func (p *parts) addProgram(name, in, executable string) error {
	info, err := buildinfo.ReadFile(executable)
	if err != nil {
		return fmt.Errorf("%s: %w", name, err)
	}
	made := program{name: name, in: in, golang: info.GoVersion}
	for _, m := range append([]*debug.Module{&info.Main}, info.Deps...) {
		if m.Replace != nil {
			m = m.Replace
		}
		if strings.HasPrefix(m.Version, "v") && !strings.HasPrefix(m.Path, "github.com/slipway/slipway") {
			made.modules = append(made.modules, module{m.Path, m.Version})
		}
	}
	p.programs = append(p.programs, made)
	return nil
}

// modules lists every module once.
func (p *parts) modules() []module {
	all := map[module]bool{}
	for _, program := range p.programs {
		for _, m := range program.modules {
			all[m] = true
		}
	}
	return slices.SortedFunc(maps.Keys(all), func(a, b module) int {
		return cmp.Or(cmp.Compare(a.path, b.path), cmp.Compare(a.version, b.version))
	})
}

// linkedPackages are Debian's packages of the C libraries that are linked into runc.
func linkedPackages() []string { return []string{"libc6-dev", "libseccomp-dev"} }

// linkedLibraries are these packages with their versions.
func linkedLibraries(arch string) (map[string]string, error) {
	versions := map[string]string{}
	for _, name := range linkedPackages() {
		version, err := exec.Command("dpkg-query", "-W", "-f", "${Version}", name+":"+arch).Output()
		if err != nil {
			return nil, fmt.Errorf("version of %s: %w", name, err)
		}
		versions[name] = string(version)
	}
	return versions, nil
}

// copyright is where Debian keeps a package's licence.
func copyright(name string) string { return path.Join("/usr/share/doc", name, "copyright") }
