package kubeadm

import (
	"context"
	"errors"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/rogpeppe/go-internal/txtar"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/kubernetes/fake"
	"k8s.io/client-go/kubernetes/scheme"

	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/check/preflight"
	"github.com/slipway/slipway/internal/client/kube"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/config/kubeversion/versiontest"
	"github.com/slipway/slipway/internal/kubeadm/effective"
)

// disk is the files of a node, by path.
type disk map[string]string

func (d disk) Glob(_ context.Context, patterns ...string) (map[string][]byte, error) {
	out := map[string][]byte{}
	for _, pattern := range patterns {
		for name, text := range d {
			if ok, _ := path.Match(pattern, name); ok {
				out[name] = []byte(text)
			}
		}
	}
	return out, nil
}

func (disk) ContainerdDefaults(context.Context, string) ([]byte, error) {
	return os.ReadFile("testdata/containerd-default.toml")
}

// found returns the cluster in testdata. edit holds pairs of an old and a new text, for its objects and its nodes' files.
func found(t *testing.T, edit ...string) *Observed {
	t.Helper()
	return foundWith(t, nil, edit...)
}

// foundWith is like found, and appends to files of the nodes whose names match the patterns in added.
func foundWith(t *testing.T, added map[string]disk, edit ...string) *Observed {
	t.Helper()
	objectsText, err1 := os.ReadFile("testdata/cluster.yaml")
	nodeText, err2 := os.ReadFile("testdata/node.txtar")
	if err := errors.Join(err1, err2); err != nil {
		t.Fatal(err)
	}
	api := strings.Replace(string(objectsText), "# the tests add kubeadm's\n", "\n"+kubeadmCorefile(t), 1)
	for i := 0; i < len(edit); i += 2 {
		if !strings.Contains(api+string(nodeText), edit[i]) {
			t.Fatalf("testdata holds no %q", edit[i])
		}
	}
	edited := func(text string) string { return versiontest.Expand(strings.NewReplacer(edit...).Replace(text)) }
	var objects []runtime.Object
	for _, document := range strings.Split(edited(api), "\n---\n") {
		o, _, err := scheme.Codecs.UniversalDeserializer().Decode([]byte(document), nil, nil)
		if err != nil {
			t.Fatalf("%v:\n%s", err, document)
		}
		objects = append(objects, o)
	}
	f, err := Read(t.Context(), &kube.Client{Typed: fake.NewSimpleClientset(objects...)})
	if err != nil {
		t.Fatal(err)
	}
	if f == nil {
		return nil
	}
	f.Machines = map[string]*effective.Machine{}
	for _, n := range f.live {
		files := disk{}
		own := strings.NewReplacer("NODE_ID", n.Name, "NODE_IP", n.Address).Replace(edited(string(nodeText)))
		for _, file := range txtar.Parse([]byte(own)).Files {
			if n.ControlPlane || path.Dir(file.Name) != layout.Manifests {
				files[file.Name] = string(file.Data)
			}
		}
		for _, pattern := range slices.Sorted(maps.Keys(added)) {
			for name, text := range added[pattern] {
				if ok, _ := path.Match(pattern, n.Name); ok {
					files[name] += text + "\n"
				}
			}
		}
		if f.Machines[n.Name], err = effective.Read(t.Context(), files, n.ControlPlane); err != nil {
			t.Fatal(err)
		}
	}
	return f
}

// load saves an export and reads it as plan does.
func load(t *testing.T, export Export) *config.Cluster {
	t.Helper()
	dir := t.TempDir()
	for name, content := range export.Files {
		name = filepath.Join(dir, name)
		if err := errors.Join(os.MkdirAll(filepath.Dir(name), 0o700), os.WriteFile(name, content, 0o600)); err != nil {
			t.Fatal(err)
		}
	}
	text := config.WriteWithPaths(export.Cluster)
	c, err := config.Read(filepath.Join(dir, "cluster.hcl"), config.LoadOptions{Text: text, Stored: true})
	if err != nil {
		t.Fatalf("%v\n%s", err, text)
	}
	if refused, err := preflight.RefusedFlags(c); err != nil || len(refused) > 0 {
		t.Fatalf("plan refuses the exported file: %v %v\n%s", refused, err, text)
	}
	return c
}

// losses returns the sorted names of the losses among findings.
func losses(findings []Finding) (names []string) {
	for _, f := range findings {
		if f.Loss != "" {
			names = append(names, f.Loss)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}
