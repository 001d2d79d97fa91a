// Command pin writes the modfiles of the distribution. Run it in the source tree, as make pin. distro/README.md describes its use.
package main

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"os/signal"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"

	"github.com/slipway/slipway/distro"
	"github.com/slipway/slipway/distro/addons/rmtree"
	"github.com/slipway/slipway/internal/bundle/pin"
	"github.com/slipway/slipway/internal/config/kubeversion"
)

func main() {
	if len(os.Args) > 2 {
		fmt.Fprintln(os.Stderr, "Usage: pin [KUBERNETES-VERSION]")
		os.Exit(2)
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if err := run(ctx, os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, "Error:", err)
		os.Exit(1)
	}
}

// run writes the modfiles first. The list and the examples change only after that has worked.
func run(ctx context.Context, args []string) error {
	text, err := os.ReadFile(listFile)
	if err != nil {
		return fmt.Errorf("%w: run make pin in the source tree", err)
	}
	old := kubeversion.ParseList(string(text))
	list := old
	if len(args) > 0 {
		if list, err = withVersion(old, args[0]); err != nil {
			return err
		}
	}
	if err := pinModules(ctx, list); err != nil {
		return err
	}
	if err := updateExamples(old, list); err != nil {
		return err
	}
	return os.WriteFile(listFile, []byte(formatList(string(text), list)), 0o644)
}

const (
	listFile = "internal/config/kubeversion/minors.txt"
	// maintainedMinors is the number of minor versions that upstream fixes: https://kubernetes.io/releases/
	maintainedMinors = 3
)

// withVersion returns the list with version as the newest patch of its minor version. A candidate of the next minor version
// becomes a preview. Its release becomes the default, and moves the oldest maintained one to its end of life.
func withVersion(list kubeversion.List, version string) (kubeversion.List, error) {
	list = slices.Clone(list)
	i := slices.IndexFunc(list, func(m kubeversion.Minor) bool { return kubeversion.SameMinor(m.Newest, version) })
	switch {
	case !kubeversion.Valid(version):
		return nil, fmt.Errorf("%q is not a version: expected one such as %s", version, list.Default())
	case i >= 0 && list[i].EndOfLife:
		return nil, fmt.Errorf("Kubernetes %s has reached its end of life, and its modfile stays as it is", list[i].Name()) //nolint:staticcheck // a proper name
	case i >= 0 && !list[i].Preview && kubeversion.IsCandidate(version):
		return nil, fmt.Errorf("%s is released, and %s is only a candidate", list[i].Newest, version)
	case i < 0 && kubeversion.MinorsBetween(list.Default(), version) != 1:
		return nil, fmt.Errorf("expected a release of %s, or of the minor version after them, and not %s", list.Maintained(), version)
	case i < 0:
		i, list = len(list), append(list, kubeversion.Minor{})
	}
	list[i] = kubeversion.Minor{Newest: version, Preview: kubeversion.IsCandidate(version)}
	for i := range len(list.Released()) - maintainedMinors {
		list[i].EndOfLife = true
	}
	return list, nil
}

// formatList returns the text of the list's file, with the comments of its old text.
func formatList(old string, list kubeversion.List) string {
	var text strings.Builder
	for line := range strings.Lines(old) {
		if strings.HasPrefix(line, "#") {
			text.WriteString(line)
		}
	}
	for _, m := range list {
		text.WriteString(m.Newest)
		if m.EndOfLife {
			text.WriteString(" end-of-life")
		}
		if m.Preview {
			text.WriteString(" preview")
		}
		text.WriteString("\n")
	}
	return text.String()
}

var versionInText = regexp.MustCompile(`\d+(\.\d+)+`)

// replaceVersions updates the versions in an example. The default stays the default, the one before it stays the one before it, and so on.
func replaceVersions(text string, old, now kubeversion.List) string {
	before, after := old.Maintained().Newest(), now.Maintained().Newest()
	return versionInText.ReplaceAllStringFunc(text, func(version string) string {
		if i := slices.Index(before, version); i >= 0 {
			return after[max(0, len(after)-len(before)+i)]
		}
		return version
	})
}

// updateExamples applies replaceVersions to the files that users copy from. A line that links to a result is a measurement, and stays.
func updateExamples(old, now kubeversion.List) error {
	for _, pattern := range []string{"README.md", "Vagrantfile", "examples/*.hcl", "examples/*/*.hcl", "docs/*.md", "docs/manual/*.md"} {
		files, err := filepath.Glob(pattern)
		if err != nil {
			return err
		}
		for _, file := range files {
			text, err := os.ReadFile(file)
			if err != nil {
				return err
			}
			var updated strings.Builder
			for line := range strings.Lines(string(text)) {
				if !strings.Contains(line, "results/") {
					line = replaceVersions(line, old, now)
				}
				updated.WriteString(line)
			}
			if err := os.WriteFile(file, []byte(updated.String()), 0o644); err != nil {
				return err
			}
		}
	}
	return nil
}

// pinModules writes the modfile of each minor version before its end of life, and raises all other modules to the minimums. It works in
// an unpacked copy, so an error leaves the folder distro as it is.
func pinModules(ctx context.Context, list kubeversion.List) (err error) {
	minimums, err := pin.ReadMinimums("distro")
	if err != nil {
		return err
	}
	work, err := os.MkdirTemp("", "slipway-pin-")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, rmtree.RemoveAll(work)) }()
	if err := distro.Unpack(os.DirFS("distro"), work); err != nil {
		return err
	}
	shared, err := pinDistro(ctx, work, list, minimums)
	if err != nil {
		return err
	}
	if err := storeModfiles(work); err != nil {
		return err
	}
	for path, version := range shared {
		minimums[path] = []string{version}
	}
	return raise(ctx, pin.Module{Dir: ".", Modfile: "go.mod"}, minimums, nil)
}

// pinDistro writes the modfiles of the unpacked distribution in dir. It returns the libraries of the default Kubernetes.
func pinDistro(ctx context.Context, dir string, list kubeversion.List, minimums pin.Minimums) (shared pin.Versions, err error) {
	var newest pin.Module
	for _, minor := range list {
		if minor.EndOfLife {
			continue
		}
		fmt.Println("Kubernetes", minor.Newest)
		m := pin.Module{Dir: filepath.Join(dir, "kube"), Modfile: minor.Name() + ".mod"}
		like := m
		if _, err := os.Stat(m.Path()); errors.Is(err, fs.ErrNotExist) { // a new minor version
			like = newest
		}
		if err := m.PinKubernetes(ctx, minor.Newest, like, minimums); err != nil {
			return nil, err
		}
		if err := raise(ctx, pin.Module{Dir: filepath.Join(dir, "etcd"), Modfile: pin.EtcdModfile(minor.Newest)}, minimums, nil); err != nil {
			return nil, err
		}
		if !minor.Preview {
			newest = m
		}
	}
	if shared, err = newest.KubernetesLibraries(ctx); err != nil {
		return nil, err
	}
	// The add-ons, Helm and Slipway are mostly Kubernetes' libraries. With the same versions, Go compiles those once.
	for _, module := range []struct {
		name string
		held pin.Versions
	}{{"cni", nil}, {"runc", nil}, {"containerd", clientLibraries(shared)}, {"addons", shared}, {"helm", shared}} {
		if err := raise(ctx, pin.Module{Dir: filepath.Join(dir, module.name), Modfile: "go.mod"}, minimums, module.held); err != nil {
			return nil, err
		}
	}
	return shared, nil
}

// storeModfiles copies the modfiles and sums of the unpacked distribution in dir back into the folder distro.
func storeModfiles(dir string) error {
	tree := os.DirFS(dir)
	names, err := fs.Glob(tree, "*/*.*")
	if err != nil {
		return err
	}
	for _, name := range names {
		if ext := filepath.Ext(name); ext != ".mod" && ext != ".sum" {
			continue
		}
		text, err := fs.ReadFile(tree, name)
		if err != nil {
			return err
		}
		if err := os.WriteFile(filepath.Join("distro", distro.StoredName(name)), text, 0o644); err != nil {
			return err
		}
	}
	return nil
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

// raise applies the minimums to m, and keeps the modules in held at their versions.
func raise(ctx context.Context, m pin.Module, minimums pin.Minimums, held pin.Versions) error {
	fmt.Println(filepath.Join(filepath.Base(m.Dir), m.Modfile))
	required, err := m.Required()
	if err != nil {
		return err
	}
	if err := m.Require(minimums.Raise(required)); err != nil {
		return err
	}
	return m.Hold(ctx, held)
}
