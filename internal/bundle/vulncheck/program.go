// Package vulncheck finds known vulnerabilities in compiled Go programs with govulncheck, and compares them with those
// that the project has accepted.
package vulncheck

import (
	"bytes"
	"debug/buildinfo"
	"debug/elf"
	"debug/macho"
	"encoding/binary"
	"errors"
	"fmt"
	"net/url"
	"os"
	"path"
	"regexp"
	"runtime/debug"
	"slices"
	"strings"

	"golang.org/x/mod/semver"
)

// ownModules starts the path of each module in this repository. The database has no entries for them.
const ownModules = "github.com/slipway/slipway"

// Program describes a compiled Go program for govulncheck: its modules and its functions.
type Program struct {
	Name string // kube, runc, slipway
	Go   string // the release of Go that compiled it: go1.26.0

	contents    contents
	unversioned []string // modules that cannot be looked up in the database
}

// contents is the body of the file that govulncheck -mode=extract writes.
type contents struct {
	Path      string          `json:"path"` // of the main package
	Modules   []moduleVersion `json:"modules"`
	Symbols   []symbol        `json:"pkgSymbols"`
	GoVersion string          `json:"goVersion"`
	GOOS      string          `json:"goos"`
	GOARCH    string          `json:"goarch"`
}

type moduleVersion struct{ Path, Version string }

// goRelease matches the release in Go's version, which experiments follow: go1.26.0-X:name. govulncheck silently
// skips the standard library if it gets any other form.
var goRelease = regexp.MustCompile(`^(go1\.\d+(?:\.\d+|rc\d+))(?:[- ]|$)`)

// ReadProgram reads the executable at path, for Linux or macOS. It is an error if the file is no Go program, if no
// release of Go compiled it, or if its functions cannot be listed.
func ReadProgram(name, path string) (Program, error) {
	executable, err := os.ReadFile(path)
	if err != nil {
		return Program{}, err
	}
	p, err := parseProgram(name, executable)
	if err != nil {
		return Program{}, fmt.Errorf("%s: %w", path, err)
	}
	return p, nil
}

func parseProgram(name string, executable []byte) (Program, error) {
	info, err := buildinfo.Read(bytes.NewReader(executable))
	if err != nil {
		return Program{}, err
	}
	p, err := describe(name, info)
	if err != nil {
		return Program{}, err
	}
	p.contents.Symbols, err = linkedFunctions(executable)
	return p, err
}

// describe takes from the build information everything but the functions.
func describe(name string, info *debug.BuildInfo) (Program, error) {
	release := goRelease.FindStringSubmatch(info.GoVersion)
	if release == nil {
		return Program{}, fmt.Errorf("it was compiled with %q: expected a release of Go, or its CVEs cannot be looked up", info.GoVersion)
	}
	if info.Main.Path == "" && len(info.Deps) == 0 {
		return Program{}, fmt.Errorf("%s lists no modules: compile it as a package of a module", name)
	}
	p := Program{Name: name, Go: release[1], contents: contents{Path: info.Path, GoVersion: release[1]}}
	for _, s := range info.Settings {
		switch s.Key {
		case "GOOS":
			p.contents.GOOS = s.Value
		case "GOARCH":
			p.contents.GOARCH = s.Value
		}
	}
	// The main module is upstream's where the main package is, as in runc.
	for _, m := range append([]*debug.Module{&info.Main}, info.Deps...) {
		used := m
		if m.Replace != nil { // Kubernetes requires its staging modules as v0.0.0, and replaces them
			used = m.Replace
		}
		switch {
		case m.Path == "" || m.Path == ownModules || strings.HasPrefix(m.Path, ownModules+"/"):
		case used.Path != m.Path || !semver.IsValid(used.Version): // a directory or a fork
			p.unversioned = append(p.unversioned, m.Path)
		default:
			p.contents.Modules = append(p.contents.Modules, moduleVersion{m.Path, used.Version})
		}
	}
	return p, nil
}

// symbol is a function as the database names it: Server.Serve in net/http.
type symbol struct {
	Package string `json:"pkg"`
	Name    string `json:"name"`
}

// linkedFunctions lists the functions in an executable. govulncheck cannot do that for a stripped one, and then reports
// every CVE of every module. But the runtime keeps a table of names for stack traces. The linker writes every linked
// function into it, and every function that was inlined into one.
func linkedFunctions(executable []byte) ([]symbol, error) {
	table, err := pclntab(executable)
	if err != nil {
		return nil, err
	}
	names, err := functionNames(table)
	if err != nil {
		return nil, err
	}
	var all []symbol
	seen := map[symbol]bool{}
	for name := range strings.SplitSeq(names, "\x00") {
		for _, s := range symbolsOf(name) {
			if !seen[s] {
				seen[s] = true
				all = append(all, s)
			}
		}
	}
	if !seen[symbol{"runtime", "main"}] {
		return nil, errors.New("its table of functions lacks runtime.main, so it was not read correctly")
	}
	return all, nil
}

// pclntab returns the section with the runtime's tables.
func pclntab(executable []byte) ([]byte, error) {
	if f, err := elf.NewFile(bytes.NewReader(executable)); err == nil {
		for _, s := range f.Sections {
			if strings.HasSuffix(s.Name, ".gopclntab") {
				return s.Data()
			}
		}
	}
	if f, err := macho.NewFile(bytes.NewReader(executable)); err == nil && f.Section("__gopclntab") != nil {
		return f.Section("__gopclntab").Data()
	}
	return nil, errors.New("its functions cannot be listed: expected an ELF or Mach-O file with a section gopclntab")
}

// functionNames returns the names in a pclntab. A zero byte ends each.
func functionNames(table []byte) (string, error) {
	const sinceGo120 = 0xfffffff1
	var header struct { // runtime.pcHeader on a 64-bit machine
		Magic       uint32
		_           [3]byte
		PointerSize uint8
		_           [3]uint64
		Start, End  uint64 // of the names; the next table starts at End
	}
	if _, err := binary.Decode(table, binary.LittleEndian, &header); err != nil {
		return "", fmt.Errorf("header of gopclntab: %w", err)
	}
	if header.Magic != sinceGo120 || header.PointerSize != 8 {
		return "", fmt.Errorf("gopclntab has format %#x with pointers of %d bytes, expected %#x with 8: add the format to internal/bundle/vulncheck/program.go",
			header.Magic, header.PointerSize, uint32(sinceGo120))
	}
	if header.Start >= header.End || header.End > uint64(len(table)) {
		return "", fmt.Errorf("gopclntab has %d bytes, but claims names from byte %d to %d",
			len(table), header.Start, header.End)
	}
	return string(table[header.Start:header.End]), nil
}

// symbolsOf translates one of the linker's names. A.B can be a method of A or a closure in A, so it gives both A and A.B.
// A type and a function never share a name, so the wrong one matches nothing.
func symbolsOf(name string) []symbol {
	name = withoutTypeArguments(name)
	last := strings.LastIndexByte(name, '/') + 1
	base, function, ok := strings.Cut(name[last:], ".")
	path, err := url.PathUnescape(name[:last] + base) // the linker writes yaml.v3 as yaml%2ev3
	if !ok || err != nil || strings.Contains(path, ":") {
		return nil // assembly, C, or generated code such as type:.eq
	}
	function, _, _ = strings.Cut(function, "-") // method values end in -fm, loop bodies in -range1
	words := strings.Split(function, ".")
	first := strings.Trim(words[0], "(*)")
	if len(words) == 1 {
		return []symbol{{path, first}}
	}
	return []symbol{{path, first}, {path, first + "." + words[1]}}
}

func withoutTypeArguments(name string) string {
	var out strings.Builder
	depth := 0
	for _, r := range name {
		switch {
		case r == '[':
			depth++
		case r == ']':
			depth--
		case depth == 0:
			out.WriteRune(r)
		}
	}
	return out.String()
}

// overlayModule is distro/addons/upstream. The main packages of other modules are compiled below it: see
// compile.Part.Mains.
const overlayModule = "go.universe.tf/metallb/slipway"

// renamedMain is one of those packages. part is its name in the versions of a bundle's manifest.
type renamedMain struct{ pkg, module, part string }

func renamedMains() []renamedMain {
	const localPath, metalLB = "github.com/rancher/local-path-provisioner", "go.universe.tf/metallb"
	return []renamedMain{
		{localPath, localPath, "local-path-provisioner"},
		{metalLB + "/controller", metalLB, "metallb"},
		{metalLB + "/speaker", metalLB, "metallb"},
	}
}

// restoreMains gives renamed packages the paths that the database knows. It also adds their modules: Go does not record a
// module whose only package is renamed. versions is from the bundle's manifest. An unknown package stays unchecked.
func (p *Program) restoreMains(versions map[string]string) {
	p.unversioned = slices.DeleteFunc(p.unversioned, func(module string) bool { return module == overlayModule })
	mains := renamedMains()
	for i, s := range p.contents.Symbols {
		folder, renamed := strings.CutPrefix(s.Package, overlayModule+"/")
		if !renamed {
			continue
		}
		at := slices.IndexFunc(mains, func(m renamedMain) bool { return path.Base(m.pkg) == folder })
		if at < 0 || versions[mains[at].part] == "" {
			p.unversioned = append(p.unversioned, s.Package)
			continue
		}
		main := mains[at]
		p.contents.Symbols[i].Package = main.pkg
		if !slices.ContainsFunc(p.contents.Modules, func(m moduleVersion) bool { return m.Path == main.module }) {
			p.contents.Modules = append(p.contents.Modules, moduleVersion{main.module, "v" + versions[main.part]})
		}
	}
}
