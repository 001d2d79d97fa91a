package main

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"strings"

	"github.com/slipway/slipway/distro/addons/rmtree"
	"github.com/slipway/slipway/internal/bundle/pin"
	"github.com/slipway/slipway/internal/config/kubeversion"
)

// pinModules writes the modfile of each maintained minor version, and raises all other modules to the minimums.
func pinModules(ctx context.Context, list kubeversion.List) error {
	minimums, err := pin.ReadMinimums("distro")
	if err != nil {
		return err
	}
	var newest pin.Module
	for _, minor := range list.Maintained() {
		fmt.Println("Kubernetes", minor.Newest)
		if newest, err = pinKubernetes(ctx, minor, newest, minimums); err != nil {
			return err
		}
	}
	shared, err := newest.KubernetesLibraries(ctx)
	if err != nil {
		return err
	}
	for _, dir := range []string{"distro/cni", "distro/etcd", "distro/runc"} {
		if err := raise(ctx, dir, minimums, nil); err != nil {
			return err
		}
	}
	if err := raise(ctx, "distro/containerd", minimums, clientLibraries(shared)); err != nil {
		return err
	}
	// The add-ons, Helm and Slipway are mostly Kubernetes' libraries. With the same versions, Go compiles those once.
	for _, dir := range []string{"distro/addons", "distro/helm"} {
		if err := raise(ctx, dir, minimums, shared); err != nil {
			return err
		}
	}
	for path, version := range shared {
		minimums[path] = []string{version}
	}
	return raise(ctx, ".", minimums, nil)
}

// clientLibraries returns Kubernetes' own modules, and the one below them that containerd has in another version. With
// these, Go compiles Kubernetes' client once. containerd keeps its newer versions of all others, such as gRPC.
func clientLibraries(shared pin.Versions) pin.Versions {
	client := maps.Clone(shared)
	maps.DeleteFunc(client, func(path, _ string) bool {
		return !strings.HasPrefix(path, "k8s.io/") && path != "github.com/fxamacker/cbor/v2"
	})
	return client
}

// pinKubernetes writes the modfile of a minor version. A new one is modelled on that of the previous version.
func pinKubernetes(ctx context.Context, minor kubeversion.Minor, previous pin.Module, minimums pin.Minimums) (_ pin.Module, err error) {
	m := pin.Module{Dir: "distro/kube", Modfile: minor.Name() + ".mod"}
	like := m
	if _, err := os.Stat(filepath.Join(m.Dir, m.Modfile)); errors.Is(err, fs.ErrNotExist) {
		like = previous
	}
	scratch, err := os.MkdirTemp("", "slipway-pin-")
	if err != nil {
		return m, err
	}
	defer func() { err = errors.Join(err, rmtree.RemoveAll(scratch)) }()
	fresh := pin.Module{Dir: m.Dir, Modfile: filepath.Join(scratch, m.Modfile)} // an error leaves the old files as they are
	if err := fresh.PinKubernetes(ctx, minor.Newest, like, minimums); err != nil {
		return m, err
	}
	for from, to := range map[string]string{fresh.Path(): m.Path(), pin.SumFile(fresh.Path()): pin.SumFile(m.Path())} {
		text, err := os.ReadFile(from)
		if err != nil {
			return m, err
		}
		if err := os.WriteFile(to, text, 0o644); err != nil {
			return m, err
		}
	}
	return m, nil
}

// raise applies the minimums to the module in dir, and keeps the modules in held at their versions.
func raise(ctx context.Context, dir string, minimums pin.Minimums, held pin.Versions) error {
	fmt.Println(filepath.Join(dir, "go.mod"))
	m := pin.Module{Dir: dir, Modfile: "go.mod"}
	required, err := m.Required()
	if err != nil {
		return err
	}
	if err := m.Require(minimums.Raise(required)); err != nil {
		return err
	}
	return m.Hold(ctx, held)
}
