package containerd

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/opencontainers/go-digest"
	ocispec "github.com/opencontainers/image-spec/specs-go/v1"
)

// writeLayer writes a layer in which every name has this content.
func writeLayer(t *testing.T, content string, names ...string) (path string, l layer) {
	t.Helper()
	var packed bytes.Buffer
	compressor := gzip.NewWriter(&packed)
	diff := digest.SHA256.Digester()
	w := tar.NewWriter(io.MultiWriter(compressor, diff.Hash()))
	for _, name := range names {
		if err := w.WriteHeader(&tar.Header{Name: name, Size: int64(len(content))}); err != nil {
			t.Fatal(err)
		}
		if _, err := w.Write([]byte(content)); err != nil {
			t.Fatal(err)
		}
	}
	path = filepath.Join(t.TempDir(), "layer")
	if err := errors.Join(w.Close(), compressor.Close(), os.WriteFile(path, packed.Bytes(), 0o600)); err != nil {
		t.Fatal(err)
	}
	return path, layer{diff: diff.Digest(), blob: ocispec.Descriptor{
		MediaType: ocispec.MediaTypeImageLayerGzip, Digest: digest.FromBytes(packed.Bytes()), Size: int64(packed.Len())}}
}

func TestDamagedFilesAreRepaired(t *testing.T) {
	whole, dir := strings.Repeat("program ", 100_000), t.TempDir()
	found := map[string]string{
		"intact": whole, "empty": "", "short": whole[:300_000], "zeros": whole[:500_000] + strings.Repeat("\x00", 300_000),
	}
	for name, content := range found {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(content), 0o700); err != nil {
			t.Fatal(err)
		}
	}
	path, layer := writeLayer(t, whole, "intact", "./empty", "/short", "zeros")
	for _, want := range []int{3, 0} {
		if repaired, err := repairLayer(dir, path, layer); repaired != want || err != nil {
			t.Errorf("repaired %d files, want %d: %v", repaired, want, err)
		}
	}
	for name := range found {
		if got, err := os.ReadFile(filepath.Join(dir, name)); string(got) != whole {
			t.Errorf("%s is not whole: %d bytes, %v", name, len(got), err)
		}
	}
}

func TestRepairTrustsNeitherLayerNorLinks(t *testing.T) {
	dir, outside := t.TempDir(), t.TempDir()
	victims := []string{filepath.Join(dir, "file"), filepath.Join(outside, "file")}
	err := errors.Join(os.WriteFile(victims[0], nil, 0o600), os.WriteFile(victims[1], nil, 0o600), os.Symlink(outside, dir+"/link"))
	if err != nil {
		t.Fatal(err)
	}
	path, layer := writeLayer(t, "text", "link/file")
	if _, err := repairLayer(dir, path, layer); err == nil {
		t.Error("a link out of the snapshot is no error")
	}
	forged, _ := writeLayer(t, "text", "file")
	if _, err := repairLayer(dir, forged, layer); err == nil {
		t.Error("a layer with another digest is no error")
	}
	for _, victim := range victims {
		if got, err := os.ReadFile(victim); len(got) > 0 || err != nil {
			t.Errorf("%s holds %q: %v", victim, got, err)
		}
	}
}

// TestImageCannotOverwriteSnapshotOfAnother: an added image claims the diff ID of another image's layer for its own blob.
func TestImageCannotOverwriteSnapshotOfAnother(t *testing.T) {
	program := filepath.Join(t.TempDir(), "kube")
	if err := os.WriteFile(program, []byte("signed"), 0o700); err != nil {
		t.Fatal(err)
	}
	_, signed := writeLayer(t, "signed", "kube")
	path, forged := writeLayer(t, "forged", "kube")
	forged.diff = signed.diff
	if _, err := repairLayer(filepath.Dir(program), path, forged); err == nil {
		t.Error("the layer is accepted")
	}
	if got, err := os.ReadFile(program); string(got) != "signed" {
		t.Errorf("the program holds %q: %v", got, err)
	}
}
