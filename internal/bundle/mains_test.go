package bundle

import (
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/slipway/slipway/internal/base/event"
)

// withForeignModule makes the tiny program run the main package of another module, which also has CRDs.
func withForeignModule(t *testing.T) (tiny, recipe) {
	t.Helper()
	d := newTiny(t)
	d.write("hello/go.mod", `module example.org/hello
go 1.26.0
require example.org/foreign v0.0.0
require example.org/foreign/host v0.0.0
replace example.org/foreign => ../foreign
replace example.org/foreign/host => ./host
`)
	d.write("hello/main.go", "package main\nimport upstream \"example.org/foreign/host\"\nfunc main() { upstream.Run(\"example.org/foreign/cmd/tool\") }\n")
	d.write("hello/host/go.mod", "module example.org/foreign/host\n")
	d.write("hello/host/run.go", "package upstream\nfunc Run(string) {}\n")
	d.write("foreign/go.mod", "module example.org/foreign\n")
	d.write("foreign/internal/word/word.go", "package word\nconst Word = \"foreign\"\n")
	d.write("foreign/cmd/tool/main.go", "// package main\npackage main // comment\nfunc main() { speak() }\n")
	d.write("foreign/cmd/tool/speak.go", "package main\nimport \"example.org/foreign/internal/word\"\nfunc speak() { print(word.Word) }\n")
	d.write("foreign/crds/a.yaml", "name: first")
	d.write("foreign/crds/b.yaml", "name: second")
	r := d.recipe()
	r.parts[0].Mains, r.parts[0].Upstream = []string{"example.org/foreign/cmd/tool"}, "example.org/foreign/host"
	r.crds = crdSource{"hello", "example.org/foreign/cmd/tool", "crds/*.yaml"}
	return d, r
}

func (d tiny) buildRecipe(r recipe, cache string) (Report, error) {
	o := Options{Kubernetes: "1.2.3", Distro: d.distro, Cache: cache, Output: filepath.Join(d.t.TempDir(), "tiny.bundle")}
	return build(d.t.Context(), o, r, d.unpack, event.Discard)
}

func TestForeignMainRunsAndIsReproducible(t *testing.T) {
	var digests []string
	for _, cache := range []string{sharedCache, t.TempDir()} { // in other directories
		d, r := withForeignModule(t)
		report, err := d.buildRecipe(r, cache)
		if err != nil {
			t.Fatal(err)
		}
		if out, err := exec.Command(report.Executables["hello"]).CombinedOutput(); err != nil || string(out) != "foreign" {
			t.Errorf("printed %q, %v", out, err)
		}
		if bytes.Contains(contentOf(t, report.Executables["hello"]), []byte("overlay-")) {
			t.Error("the executable holds the path of the overlay")
		}
		digests = append(digests, report.Digest)
	}
	if digests[0] != digests[1] {
		t.Errorf("two builds differ: %v", digests)
	}
}

func TestForeignMainWithEmbeddedFilesIsRefused(t *testing.T) {
	d, r := withForeignModule(t)
	d.write("foreign/cmd/tool/page.go", "package main\nimport _ \"embed\"\n//go:embed page.html\nvar page string\n")
	d.write("foreign/cmd/tool/page.html", "")
	if _, err := d.buildRecipe(r, t.TempDir()); err == nil || !strings.Contains(err.Error(), "expected only Go files") {
		t.Error(err)
	}
}

func TestCRDsTravelInTheBundle(t *testing.T) {
	d, r := withForeignModule(t)
	report, err := d.buildRecipe(r, sharedCache)
	if err != nil {
		t.Fatal(err)
	}
	rewritten := filepath.Join(t.TempDir(), "rewritten.bundle")
	if _, err := AddImages(open(t, report.Path), rewritten); err != nil {
		t.Fatal(err)
	}
	b := open(t, rewritten)
	if want := "---\nname: first\n---\nname: second\n"; b.CRDs() != want {
		t.Errorf("got %q, want %q", b.CRDs(), want)
	}
	if err := b.Verify(t.Context(), event.Discard); err != nil {
		t.Error(err)
	}

	if err := os.WriteFile(report.Path, bytes.Replace(contentOf(t, report.Path), []byte("name: first"), []byte("name: worst"), 1), 0o644); err != nil {
		t.Fatal(err)
	}
	if _, err := Open(report.Path); err == nil || !strings.Contains(err.Error(), "list of CRDs is damaged") {
		t.Errorf("changed CRDs: %v", err)
	}

	r.crds.files = "moved/*.yaml"
	if _, err := d.buildRecipe(r, sharedCache); err == nil || !strings.Contains(err.Error(), "has no CRDs at moved/*.yaml") {
		t.Errorf("a module without CRDs: %v", err)
	}
}
