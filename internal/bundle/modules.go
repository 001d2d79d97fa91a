package bundle

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/slipway/slipway/internal/base/durable"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/bundle/compile"
	"github.com/slipway/slipway/internal/bundle/pin"
	"github.com/slipway/slipway/internal/config/kubeversion"
)

// modules are the Go modules of the distribution with the modfiles of one build, by their directory in distro.
type modules map[string]pin.Module

// findModules chooses the modfiles for a build: those that o.Like records, or else those of the source tree.
func findModules(ctx context.Context, o Options, sink event.Sink) (modules, error) {
	all := modules{}
	for _, dir := range []string{"addons", "cni", "containerd", "etcd", Helm, "kube", "pause", "runc"} {
		all[dir] = pin.Module{Dir: filepath.Join(o.Distro, dir), Modfile: "go.mod"}
	}
	if o.Like != nil {
		return all, all.useRecorded(o.Like, o.Cache)
	}
	kube := pin.Module{Dir: all["kube"].Dir, Modfile: kubeversion.MinorOf(o.Kubernetes) + ".mod"}
	required, err := kube.Required()
	if errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("%w: run this in Slipway's source tree, or name its folder distro with --distro", err)
	}
	if err == nil && required[pin.KubernetesModule] != "v"+o.Kubernetes {
		kube, err = pinPatch(ctx, o, kube, sink)
	}
	all["kube"] = kube
	return all, err
}

// pinPatch writes the modfile for a patch release that the source tree does not pin, or finds it in the cache.
// pinned is the modfile of the same minor version.
func pinPatch(ctx context.Context, o Options, pinned pin.Module, sink event.Sink) (pin.Module, error) {
	minimums, err := pin.ReadMinimums(o.Distro)
	if err != nil {
		return pin.Module{}, err
	}
	if minor, _ := kubeversion.Known().Find(o.Kubernetes); minor.EndOfLife {
		minimums = nil // newer libraries are no longer tested with it
	}
	inputs := sha256.New()
	fmt.Fprintln(inputs, minimums)
	if err := compile.HashModule(inputs, pinned); err != nil {
		return pin.Module{}, err
	}
	m := pin.Module{Dir: pinned.Dir}
	dir, err := cachedDir(o.Cache, fmt.Sprintf("%s-%.16x", o.Kubernetes, inputs.Sum(nil)), func(dir string) error {
		subject := "modules of Kubernetes " + o.Kubernetes
		sink.Emit(event.Event{Kind: event.Started, Subject: subject})
		m.Modfile = filepath.Join(dir, "kube.mod")
		if err := m.PinKubernetes(ctx, o.Kubernetes, pinned, minimums); err != nil {
			return err
		}
		sink.Emit(event.Event{Kind: event.Done, Subject: subject})
		return nil
	})
	m.Modfile = filepath.Join(dir, "kube.mod")
	return m, err
}

// cachedDir returns the absolute path of a directory of modfiles in the cache. If it does not exist, fill writes its
// files first. The directory appears complete or not at all.
func cachedDir(cache, name string, fill func(dir string) error) (path string, err error) {
	if path, err = filepath.Abs(filepath.Join(cache, "modules", name)); err != nil {
		return "", err
	}
	if _, err := os.Stat(path); err == nil {
		return path, nil
	}
	if err := durable.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return "", err
	}
	unfinished, err := os.MkdirTemp(filepath.Dir(path), "unfinished-")
	if err != nil {
		return "", err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(unfinished)) }()
	if err := fill(unfinished); err != nil {
		return "", err
	}
	files, err := os.ReadDir(unfinished)
	if err != nil {
		return "", err
	}
	for _, f := range files {
		if err := durable.Sync(filepath.Join(unfinished, f.Name())); err != nil {
			return "", err
		}
	}
	if err := durable.Rename(unfinished, path); err != nil && !errors.Is(err, fs.ErrExist) { // another build was faster
		return "", err
	}
	return path, nil
}

// programVersions are the versions of upstream's programs by name, without a "v".
type programVersions map[string]string

// versions reads the version of each program from its modfile.
func (all modules) versions() (programVersions, error) {
	versions := programVersions{}
	for _, p := range []struct{ name, dir, module string }{
		{"kube", "kube", pin.KubernetesModule},
		{"flannel", "kube", "github.com/flannel-io/flannel"},
		{"etcd", "etcd", "go.etcd.io/etcd/server/v3"},
		{"containerd", "containerd", "github.com/containerd/containerd/v2"},
		{"crictl", "containerd", "sigs.k8s.io/cri-tools"},
		{Helm, Helm, "helm.sh/helm/v4"},
		{"runc", "runc", "github.com/opencontainers/runc"},
		{"cni", "cni", "github.com/containernetworking/plugins"},
		{"coredns", "addons", "github.com/coredns/coredns"},
		{"metrics-server", "addons", "sigs.k8s.io/metrics-server"},
		{"local-path-provisioner", "addons", "github.com/rancher/local-path-provisioner"},
		{"metallb", "addons", "go.universe.tf/metallb"},
	} {
		required, err := all[p.dir].Required()
		if err != nil {
			return nil, err
		}
		if required[p.module] == "" {
			return nil, fmt.Errorf("%s does not require %s", all[p.dir].Path(), p.module)
		}
		versions[p.name] = strings.TrimPrefix(required[p.module], "v")
	}
	return versions, nil
}
