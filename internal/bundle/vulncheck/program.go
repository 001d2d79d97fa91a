// Package vulncheck finds known vulnerabilities in compiled Go programs with govulncheck, and compares them with those
// that the project has accepted.
package vulncheck

import (
	"bytes"
	"debug/buildinfo"
	"fmt"
	"os"
	"regexp"
	"runtime/debug"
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
		return Program{}, fmt.Errorf("it was compiled with %q: expected a release of Go, or its flaws cannot be looked up", info.GoVersion)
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
