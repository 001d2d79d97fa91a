package bundle

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/bundle/pin"
)

// A bundle is built again from its recorded modfiles, although those of the source tree have changed.
func TestRecordedModulesGiveTheSameBytes(t *testing.T) {
	d := newTiny(t)
	first, _ := d.build(sharedCache)
	d.write("hello/go.mod", "module example.org/hello\n\ngo 1.21.0\n")
	changed, _ := d.build(sharedCache)
	if said := open(t, first).manifest.differences(open(t, changed).manifest); !strings.Contains(said, "binary hello") {
		t.Fatalf("with another modfile: %s", said)
	}

	o := Options{Kubernetes: "1.2.3", Distro: d.distro, Cache: t.TempDir(), Output: filepath.Join(t.TempDir(), "again.bundle")}
	all := modules{"hello": pin.Module{}}
	if err := all.useRecorded(open(t, first), o.Cache); err != nil {
		t.Fatal(err)
	}
	r := d.recipe()
	r.parts[0].Modfile = all["hello"].Modfile
	if _, err := build(t.Context(), o, r, d.unpack, event.Discard); err != nil {
		t.Fatal(err)
	}
	if !bytes.Equal(contentOf(t, first), contentOf(t, o.Output)) {
		t.Error("the bundle was built again with other bytes")
	}
	o.Like, o.Output = open(t, first), first
	if _, err := Build(t.Context(), o, event.Discard); err == nil || !strings.Contains(err.Error(), "name another file") {
		t.Errorf("building over the original: %v", err)
	}
}

func TestDamagedListOfModules(t *testing.T) {
	path, _ := newTiny(t).build(sharedCache)
	damaged := bytes.Replace(contentOf(t, path), []byte(`{"mod":"module example.org`), []byte(`{"mod":"module exampel.org`), 1)
	if err := os.WriteFile(path, damaged, 0o644); err != nil {
		t.Fatal(err)
	}
	if files, err := open(t, path).Modfiles(); err == nil {
		t.Errorf("a changed list was accepted: %v", files)
	}
}
