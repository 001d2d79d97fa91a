package vulncheck

import (
	"archive/tar"
	"bytes"
	"debug/elf"
	"encoding/json"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime/debug"
	"slices"
	"strings"
	"testing"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/empty"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/tarball"

	"github.com/slipway/slipway/internal/base/needtest"
	"github.com/slipway/slipway/internal/bundle/bundletest"
	"github.com/slipway/slipway/internal/config/kubeversion"
)

// TestStrippedProgramsLoseNothing compares our list for a stripped program with govulncheck's for the unstripped one.
func TestStrippedProgramsLoseNothing(t *testing.T) {
	needtest.Tool(t, "govulncheck")
	ours := must(ReadProgram("tiny", compileTiny(t, "-s -w")))(t).contents.Symbols
	unstripped := compileTiny(t, "-w")
	out := must(exec.CommandContext(t.Context(), govulncheck, "-mode=extract", unstripped).Output())(t)
	_, body, _ := bytes.Cut(out, []byte("\n"))
	var theirs contents
	if err := json.Unmarshal(body, &theirs); err != nil {
		t.Fatal(err)
	}
	inlined := symbol{library + "/semver", "IsValid"}
	if !slices.Contains(theirs.Symbols, inlined) {
		t.Fatalf("govulncheck does not list %v", inlined)
	}
	file := must(elf.Open(unstripped))(t)
	defer file.Close()
	if slices.ContainsFunc(must(file.Symbols())(t), func(s elf.Symbol) bool { return s.Name == inlined.Package+"."+inlined.Name }) {
		t.Errorf("%v is no longer inlined: choose another function", inlined)
	}
	inDatabase := regexp.MustCompile(`^\w+(\.\w+)?$`) // the form of its names
	for _, s := range theirs.Symbols {
		if s.Package != "" && inDatabase.MatchString(s.Name) && !slices.Contains(ours, s) {
			t.Errorf("%v is missing", s)
		}
	}
}

func TestSymbolsOf(t *testing.T) {
	for name, want := range map[string]symbol{
		"net/http.(*Server).Serve":                   {"net/http", "Server.Serve"},
		"net/http.(*Server).Serve.func1":             {"net/http", "Server.Serve"},
		"net/http.Header.Get-fm":                     {"net/http", "Header.Get"},
		"net/http.Get.func1.2":                       {"net/http", "Get"},
		"go.etcd.io/bbolt.Open-range1":               {"go.etcd.io/bbolt", "Open"},
		"gopkg.in/yaml%2ev3.Unmarshal":               {"gopkg.in/yaml.v3", "Unmarshal"},
		"m.io/a.(*List[go.shape.[]m.io/b.T]).Push":   {"m.io/a", "List.Push"},
		"m.io/a.Map[go.shape.struct { X m.io/b.T }]": {"m.io/a", "Map"},
	} {
		if got := symbolsOf(name); !slices.Contains(got, want) {
			t.Errorf("%s gives %v, want %v", name, got, want)
		}
	}
}

func TestDescribe(t *testing.T) {
	info := &debug.BuildInfo{GoVersion: "go1.26.3-X:nodwarf5", Main: debug.Module{Path: "m.io/runc", Version: "v1.2.3"}, Deps: []*debug.Module{
		{Path: "m.io/staging", Version: "v0.0.0", Replace: &debug.Module{Path: "m.io/staging", Version: "v0.4.5"}},
		{Path: "m.io/copied", Version: "v1.0.0", Replace: &debug.Module{Path: "./copied", Version: "(devel)"}},
		{Path: "m.io/forked", Version: "v1.0.0", Replace: &debug.Module{Path: "m.io/fork", Version: "v1.0.1"}},
		{Path: ownModules + "/distro/kube", Version: "v0.0.0", Replace: &debug.Module{Path: "./distro/kube", Version: "(devel)"}},
	}}
	p := must(describe("runc", info))(t)
	if p.contents.GoVersion != "go1.26.3" || !slices.Equal(p.unversioned, []string{"m.io/copied", "m.io/forked"}) ||
		!slices.Equal(p.contents.Modules, []moduleVersion{{"m.io/runc", "v1.2.3"}, {"m.io/staging", "v0.4.5"}}) {
		t.Errorf("%+v", p)
	}
	info.GoVersion = "devel go1.27-abcdef"
	if _, err := describe("runc", info); err == nil {
		t.Error("a Go without a release passes")
	}
}

func TestReadBundle(t *testing.T) {
	tiny := must(os.ReadFile(compileTiny(t, "-s -w")))(t)
	file := filepath.Join(t.TempDir(), "tiny.bundle")
	inImage := func(program []byte) ([]Program, error) {
		image := imageOf(t, map[string][]byte{"opt/hidden": program, "bin/sh": must(os.ReadFile("/bin/sh"))(t), "etc/text": []byte("some text"), "empty": nil})
		bundletest.WriteImages(t, file, kubeversion.Default(), map[string]v1.Image{"one": image, "two": image})
		return ReadBundle(t.Context(), file)
	}
	if found := must(inImage(tiny))(t); len(found) != 1 || found[0].Name != "hidden" {
		t.Errorf("%d programs in the images", len(found))
	}
	for _, c := range []struct{ old, new, says string }{
		{".gopclntab", ".elsewhere", "cannot be listed"},
		{"\xf1\xff\xff\xff\x00\x00", "\xf2\xff\xff\xff\x00\x00", "has format"},
		{"\x00runtime.main", "\x00runtime.none", "lacks runtime.main"},
		{"Go buildinf:", "No buildinf:", "not a Go executable"},
	} {
		if _, err := inImage(bytes.ReplaceAll(tiny, []byte(c.old), []byte(c.new))); err == nil || !strings.Contains(err.Error(), c.says) {
			t.Errorf("without %q: error %v", c.old, err)
		}
	}
	bundletest.Write(t, file, kubeversion.Default(), string(tiny))
	if found := must(ReadBundle(t.Context(), file))(t); len(found) != 1 || found[0].Name != "tool" {
		t.Errorf("%d binaries", len(found))
	}
}

func imageOf(t *testing.T, files map[string][]byte) v1.Image {
	t.Helper()
	var archive bytes.Buffer
	w := tar.NewWriter(&archive)
	for name, content := range files {
		if err := w.WriteHeader(&tar.Header{Name: name, Size: int64(len(content))}); err != nil {
			t.Fatal(err)
		}
		must(w.Write(content))(t)
	}
	if err := w.Close(); err != nil {
		t.Fatal(err)
	}
	layer := must(tarball.LayerFromOpener(func() (io.ReadCloser, error) { return io.NopCloser(bytes.NewReader(archive.Bytes())), nil }))(t)
	return must(mutate.AppendLayers(empty.Image, layer))(t)
}

func TestRestoreMains(t *testing.T) {
	const localPath = "github.com/rancher/local-path-provisioner"
	p := Program{unversioned: []string{overlayModule}, contents: contents{Symbols: []symbol{
		{overlayModule, "Run"}, {overlayModule + "/local-path-provisioner", "main"}, {overlayModule + "/new", "main"},
	}}}
	p.restoreMains(map[string]string{"local-path-provisioner": "0.0.1"})
	if p.contents.Symbols[1].Package != localPath || !slices.Equal(p.contents.Modules, []moduleVersion{{localPath, "v0.0.1"}}) ||
		!slices.Equal(p.unversioned, []string{overlayModule + "/new"}) {
		t.Errorf("%+v", p)
	}
}
