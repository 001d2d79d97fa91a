// Package compile turns the parts of the distribution into executables, and keeps them in a cache.
package compile

import (
	"cmp"
	"path/filepath"
	"strings"

	"github.com/slipway/slipway/internal/bundle/pin"
)

// Part is one executable of the distribution and how it is compiled. It stands for:
//
//	cd distro/<Dir>
//	CGO_ENABLED=0|1 go build <goFlags> -buildvcs=false [-modfile=<Modfile>] [-overlay=<for Mains>] \
//	    -tags <Tags, by commas> -ldflags "-s -w <LDFlags, by spaces>" -o <Output> <Package>
//
// The same Part, Go release and (with CGO) C toolchain give the same bytes.
type Part struct {
	Name    string   // unique: kube, etcd, containerd, bridge …
	Version string   // as released, without a v
	Dir     string   // below distro/
	Modfile string   `json:"-"` // absolute or below Dir; empty for go.mod
	Package string   // what go build is given: "." or an import path
	Test    bool     `json:",omitempty"` // the executable is the package's tests: go test -c instead of go build
	Tags    []string // build tags
	CGO     bool     // whether a C compiler takes part
	LDFlags []string // each one whole linker flag: "-X path=value"
	Output  string   // file name of the executable
	Links   []string // names by which the executable, being many programs, is also called
	// Holds are versions of programs in the executable that have their own.
	Holds map[string]string
	// Mains are main packages of other modules that the executable holds. Each needs a tool line in the modfile.
	// An overlay puts them below the package Upstream, and replaces its file run.go with one whose Run calls them.
	Mains    []string `json:",omitempty"`
	Upstream string   `json:",omitempty"`
}

// buildFlags are the flags of the go command that choose p's modules and files.
func (p Part) buildFlags() []string {
	flags := []string{"-buildvcs=false"}
	if p.Modfile != "" {
		flags = append(flags, "-modfile="+p.Modfile)
	}
	if len(p.Tags) > 0 {
		flags = append(flags, "-tags="+strings.Join(p.Tags, ","))
	}
	return flags
}

// Module returns the Go module that p is compiled in.
func (p Part) Module(distro string) pin.Module {
	return pin.Module{Dir: filepath.Join(distro, p.Dir), Modfile: cmp.Or(p.Modfile, "go.mod")}
}
