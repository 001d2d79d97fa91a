package bundle

import (
	"cmp"
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/slipway/slipway/internal/bundle/pin"
	"github.com/slipway/slipway/internal/event"
	"github.com/slipway/slipway/internal/kubeversion"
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

// module returns the Go module that p is compiled in.
func (p Part) module(distro string) pin.Module {
	return pin.Module{Dir: filepath.Join(distro, p.Dir), Modfile: cmp.Or(p.Modfile, "go.mod")}
}

// Versions of the programs that are Slipway's own. All other versions come from the modfiles.
const (
	policyPluginVersion = "1.0.0"
	pauseVersion        = "1.0.0"
)

// Parts lists what runs on the machines of a cluster of o.Kubernetes, in a fixed order. For a patch release that
// the source tree does not pin, it first writes a modfile into o.Cache, which needs the module proxy.
func Parts(ctx context.Context, o Options, sink event.Sink) ([]Part, error) {
	if err := kubeversion.Known().Check(o.Kubernetes); err != nil {
		return nil, err
	}
	modules, err := findModules(ctx, o, sink)
	if err != nil {
		return nil, err
	}
	released, err := modules["kube"].Released()
	if err != nil {
		return nil, err
	}
	v, err := modules.versions()
	if err != nil {
		return nil, err
	}
	if v["kube"] != o.Kubernetes {
		return nil, fmt.Errorf("%s pins Kubernetes %s, expected %s", modules["kube"].Modfile, v["kube"], o.Kubernetes)
	}
	etcd := Part{Name: "etcd", Version: v["etcd"], Dir: "etcd", Package: ".", Output: "etcd", Links: []string{"etcdctl", "etcdutl"},
		Mains: []string{"go.etcd.io/etcd/etcdutl/v3"}, Upstream: "./upstream"}
	parts := slices.Concat([]Part{kubePart(v, released), etcd}, containerdParts(v), []Part{runcPart(v)}, cniParts(v), addonParts(v))
	for i := range parts {
		parts[i].Modfile = modules[parts[i].Dir].Modfile
	}
	return parts, nil
}

// CloudController is a program in the part kube. Old bundles lack it.
const CloudController = "cloud-controller-manager"

// kubePart sets the version variables as upstream's hack/lib/version.sh does. A Go module does not
// name its commit, so gitCommit stays empty and the tree state says where the source came from. The build date
// is the time of the release, so that every build is the same.
func kubePart(v programVersions, released string) Part {
	fields := strings.Split(v["kube"], ".")
	var flags []string
	for _, pkg := range []string{"k8s.io/client-go/pkg/version", "k8s.io/component-base/version"} {
		flags = append(flags,
			"-X "+pkg+".gitVersion=v"+v["kube"],
			"-X "+pkg+".gitMajor="+fields[0],
			"-X "+pkg+".gitMinor="+fields[1],
			"-X "+pkg+".gitCommit=",
			"-X "+pkg+".gitTreeState=archive",
			"-X "+pkg+".buildDate="+released,
		)
	}
	return Part{
		Name: "kube", Version: v["kube"], Dir: "kube", Package: ".",
		LDFlags: flags, Output: "kube",
		Links: []string{"kube-apiserver", "kube-controller-manager", "kube-scheduler", "kube-proxy", "kubelet", "kubectl", "flannel"},
		Holds: map[string]string{"flannel": v["flannel"], CloudController: v["kube"]},
	}
}

func containerdParts(v programVersions) []Part {
	const module = "github.com/containerd/containerd/v2"
	containerd := Part{
		Name: "containerd", Version: v["containerd"], Dir: "containerd", Package: ".",
		Tags:    []string{"urfave_cli_no_docs"},
		LDFlags: []string{"-X " + module + "/version.Version=v" + v["containerd"]},
		Output:  "containerd", Links: []string{"ctr"},
	}
	shim := containerd
	shim.Name, shim.Output, shim.Links = "containerd-shim-runc-v2", "containerd-shim-runc-v2", nil
	shim.Package = module + "/cmd/containerd-shim-runc-v2"
	shim.Tags = []string{"no_grpc"} // as upstream builds it: it speaks only ttrpc
	// All of crictl is in a package main, so it cannot be part of another program.
	crictl := Part{
		Name: "crictl", Version: v["crictl"], Dir: "containerd", Package: "sigs.k8s.io/cri-tools/cmd/crictl",
		Tags:    []string{"urfave_cli_no_docs"},
		LDFlags: []string{"-X sigs.k8s.io/cri-tools/pkg/version.Version=v" + v["crictl"]}, Output: "crictl",
	}
	return []Part{containerd, shim, crictl}
}

// runcPart needs C for the code that enters namespaces before Go's runtime starts, and links
// libseccomp in: without it no pod with a seccomp profile can start.
func runcPart(v programVersions) Part {
	return Part{
		Name: "runc", Version: v["runc"], Dir: "runc", Package: "github.com/opencontainers/runc",
		Tags: []string{"seccomp", "netgo", "osusergo"}, CGO: true,
		LDFlags: []string{"-extldflags -static"}, Output: "runc",
	}
}

// PolicyPlugin is the part that holds a new pod back until its NetworkPolicies apply. Bundles without it cannot enforce any.
const PolicyPlugin = "slipway-policy"

func cniParts(v programVersions) []Part {
	const module = "github.com/containernetworking/plugins"
	var parts []Part
	for _, path := range []string{"main/bridge", "ipam/host-local", "main/loopback", "meta/portmap"} {
		name := path[strings.Index(path, "/")+1:]
		parts = append(parts, Part{
			Name: name, Version: v["cni"], Dir: "cni", Package: module + "/plugins/" + path,
			LDFlags: []string{"-X " + module + "/pkg/utils/buildversion.BuildVersion=v" + v["cni"]},
			Output:  name,
		})
	}
	return append(parts, Part{Name: PolicyPlugin, Version: policyPluginVersion, Dir: "cni", Package: "./policy", Output: PolicyPlugin})
}

func addonParts(v programVersions) []Part {
	return []Part{
		{Name: "coredns", Version: v["coredns"], Dir: "addons", Package: ".",
			Mains:    []string{"github.com/rancher/local-path-provisioner", "go.universe.tf/metallb/controller", "go.universe.tf/metallb/speaker"},
			Upstream: "go.universe.tf/metallb/slipway", // distro/addons/upstream
			// Upstream's own Makefile uses client-go's variables for metrics-server's version.
			LDFlags: []string{"-X k8s.io/client-go/pkg/version.gitVersion=v" + v["metrics-server"]},
			Output:  "coredns", Links: []string{"metrics-server", "local-path-provisioner", "local-path-helper", "metallb-controller", "metallb-speaker"},
			Holds: map[string]string{"metrics-server": v["metrics-server"], "local-path-provisioner": v["local-path-provisioner"], "metallb": v["metallb"]}},
		{Name: "pause", Version: pauseVersion, Dir: "pause", Package: ".", Output: "pause",
			LDFlags: []string{"-X main.version=" + pauseVersion}},
	}
}
