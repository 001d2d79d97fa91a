package imagefile

import (
	"bytes"
	"compress/gzip"
	"errors"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/klauspost/compress/zstd"
	digest "github.com/opencontainers/go-digest"
	ocispec "github.com/opencontainers/image-spec/specs-go/v1"

	"github.com/slipway/slipway/internal/base/needtest"
)

// wantImages opens an archive for amd64, and checks its images.
func wantImages(t *testing.T, path string, refs ...string) *File {
	t.Helper()
	f, err := Open(path, "amd64")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = f.Close() })
	var got []string
	for _, i := range f.Images {
		got = append(got, i.Ref)
		if !strings.Contains(i.Manifest.MediaType, "manifest") {
			t.Errorf("%s has the type %q, want that of a manifest", i.Ref, i.Manifest.MediaType)
		}
	}
	if !slices.Equal(got, refs) {
		t.Fatalf("got the images %q, want %q", got, refs)
	}
	checkBlobs(t, f)
	return f
}

func TestSkopeo(t *testing.T) {
	skopeo := needtest.Program(t, "skopeo", "skopeo")
	layer := strings.Repeat("\x00", 1024) // an empty tar archive
	source := write(t, entry{name: "c.json", content: config(t, "amd64", layer)}, entry{name: "layer.tar", content: layer},
		entry{name: "manifest.json", content: text(t, []object{{"Config": "c.json", "Layers": []string{"layer.tar"}}})})
	copied := func(t *testing.T, destination string) string {
		cmd := exec.Command(skopeo, append([]string{"--insecure-policy", "copy", "docker-archive:" + source}, strings.Fields(destination)...)...)
		cmd.Dir = t.TempDir()
		if said, err := cmd.CombinedOutput(); err != nil {
			t.Fatalf("%v: %s", err, said)
		}
		return filepath.Join(cmd.Dir, "x.tar")
	}
	for destination, want := range map[string]string{
		"oci-archive:x.tar:nginx:1.27":                                  "docker.io/library/nginx:1.27",
		"oci-archive:x.tar:example.com/app --dest-compress-format=zstd": "example.com/app:latest",
		"docker-archive:x.tar:nginx:1.27":                               "docker.io/library/nginx:1.27",
	} {
		t.Run(destination, func(t *testing.T) { wantImages(t, copied(t, destination), want) })
	}
	for _, destination := range []string{"oci-archive:x.tar:1.27", "oci-archive:x.tar"} {
		if _, err := Open(copied(t, destination), "amd64"); err == nil || !strings.Contains(err.Error(), "oci-archive:FILE:NAME:TAG") {
			t.Errorf("%s: got %v, want an error that says how to name the image", destination, err)
		}
	}
}

func TestCompressedArchives(t *testing.T) {
	plain, err := os.ReadFile(write(t, docker(t, "amd64", "app:1")...))
	if err != nil {
		t.Fatal(err)
	}
	var gzipped, zstded bytes.Buffer
	encoder, err := zstd.NewWriter(&zstded)
	if err != nil {
		t.Fatal(err)
	}
	for packed, w := range map[*bytes.Buffer]io.WriteCloser{&gzipped: gzip.NewWriter(&gzipped), &zstded: encoder} {
		path := filepath.Join(t.TempDir(), "image")
		_, err := w.Write(plain)
		if err := errors.Join(err, w.Close(), os.WriteFile(path, packed.Bytes(), 0o644)); err != nil {
			t.Fatal(err)
		}
		wantImages(t, path, "docker.io/library/app:1")
	}
}

// layout collects the blobs of an archive in OCI's layout.
type layout struct {
	t       *testing.T
	entries []entry
}

func (l *layout) blob(mediaType, content string) ocispec.Descriptor {
	d := digest.FromString(content)
	l.entries = append(l.entries, entry{name: "./blobs/sha256/" + d.Encoded(), content: content})
	return ocispec.Descriptor{MediaType: mediaType, Digest: d, Size: int64(len(content))}
}

// image adds an image whose manifest lacks a mediaType, as the standard allows. Its descriptor has no platform.
func (l *layout) image(arch, layer string) ocispec.Descriptor {
	return l.blob(ocispec.MediaTypeImageManifest, text(l.t, object{
		"config": l.blob(ocispec.MediaTypeImageConfig, config(l.t, arch, layer)),
		"layers": []ocispec.Descriptor{l.blob(ocispec.MediaTypeImageLayer, layer)},
	}))
}

func (l *layout) index(of ...ocispec.Descriptor) ocispec.Descriptor {
	return l.blob(ocispec.MediaTypeImageIndex, text(l.t, object{"manifests": of}))
}

func (l *layout) write(top ...ocispec.Descriptor) string {
	return write(l.t, append(l.entries, entry{name: "./index.json", content: text(l.t, object{"manifests": top})})...)
}

func TestIndexes(t *testing.T) {
	l := &layout{t: t}
	named := func(d ocispec.Descriptor) ocispec.Descriptor {
		d.Annotations = map[string]string{"io.containerd.image.name": "example.com/app:1", ocispec.AnnotationRefName: "1"}
		return d
	}
	on := func(d ocispec.Descriptor, system, arch, variant string) ocispec.Descriptor {
		d.Platform = &ocispec.Platform{OS: system, Architecture: arch, Variant: variant}
		return d
	}
	wanted, arm := l.image("amd64", "wanted"), l.image("arm64", "arm")
	attestation := on(l.image("unknown", "provenance"), "unknown", "unknown", "")
	signature := l.image("", "signature")
	signature.Annotations = map[string]string{"io.containerd.manifest.subject": wanted.Digest.String()}
	absent := on(ocispec.Descriptor{Digest: digest.FromString("absent")}, "linux", "s390x", "")
	for name, top := range map[string][]ocispec.Descriptor{
		"no mediaType":         {named(wanted)},
		"attestation inside":   {named(l.index(attestation, on(wanted, "linux", "amd64", "")))},
		"attestation beside":   {attestation, named(wanted), signature},
		"index in an index":    {named(l.index(l.index(on(wanted, "linux", "amd64", ""))))},
		"without platforms":    {named(l.index(arm, wanted))},
		"a name for platforms": {named(absent), named(on(l.image("amd64", "v3"), "linux", "amd64", "v3")), named(on(wanted, "linux", "amd64", ""))},
	} {
		t.Run(name, func(t *testing.T) {
			if got := wantImages(t, l.write(top...), "example.com/app:1").Images[0].Manifest.Digest; got != wanted.Digest.String() {
				t.Errorf("got the manifest %s, want %s", got, wanted.Digest)
			}
		})
	}
	t.Run("bad digest", func(t *testing.T) {
		if _, err := Open(l.write(named(ocispec.Descriptor{Digest: "x"})), "amd64"); err == nil || !strings.Contains(err.Error(), "lacks") {
			t.Errorf("got %v, want an error that says what it lacks", err)
		}
	})
}
