package imagefile

import (
	"archive/tar"
	"encoding/json"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	digest "github.com/opencontainers/go-digest"
)

// entry is a file of an archive, or a link.
type entry struct{ name, content, link string }

func write(t *testing.T, entries ...entry) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "image.tar")
	f, err := os.Create(path)
	if err != nil {
		t.Fatal(err)
	}
	out := tar.NewWriter(f)
	for _, e := range entries {
		header := &tar.Header{Name: e.name, Mode: 0o644, Size: int64(len(e.content))}
		if e.link != "" {
			header.Typeflag, header.Linkname = tar.TypeSymlink, e.link
		}
		if err := out.WriteHeader(header); err != nil {
			t.Fatal(err)
		}
		if _, err := out.Write([]byte(e.content)); err != nil {
			t.Fatal(err)
		}
	}
	if err := out.Close(); err != nil {
		t.Fatal(err)
	}
	if err := f.Close(); err != nil {
		t.Fatal(err)
	}
	return path
}

func text(t *testing.T, v any) string {
	t.Helper()
	b, err := json.Marshal(v)
	if err != nil {
		t.Fatal(err)
	}
	return string(b)
}

type object = map[string]any

func config(t *testing.T, arch string, layers ...string) string {
	diffs := []string{}
	for _, l := range layers {
		diffs = append(diffs, digest.FromString(l).String())
	}
	return text(t, object{"os": "linux", "architecture": arch, "rootfs": object{"type": "layers", "diff_ids": diffs}})
}

// docker is what docker save writes: two names of one image, whose second layer is a link to the first.
func docker(t *testing.T, arch string, names ...string) []entry {
	return []entry{
		{name: "c.json", content: config(t, arch, "first", "first")},
		{name: "a/layer.tar", content: "first"},
		{name: "b/layer.tar", link: "../a/layer.tar"},
		{name: "manifest.json", content: text(t, []object{{"Config": "c.json", "RepoTags": names, "Layers": []string{"a/layer.tar", "b/layer.tar"}}})},
	}
}

// oci is the standard's layout with images for two platforms, of which only one is there.
func oci(t *testing.T, name string) (entries []entry, manifest string) {
	blob := func(content string) object {
		entries = append(entries, entry{name: "blobs/sha256/" + digest.FromString(content).Encoded(), content: content})
		return object{"mediaType": "x", "digest": digest.FromString(content).String(), "size": len(content)}
	}
	manifest = text(t, object{"mediaType": "application/vnd.oci.image.manifest.v1+json", "config": blob(config(t, "amd64", "layer")), "layers": []object{blob("layer")}})
	one, other := blob(manifest), object{"digest": digest.FromString("elsewhere").String(), "platform": object{"os": "linux", "architecture": "arm64"}}
	one["platform"] = object{"os": "linux", "architecture": "amd64"}
	index := blob(text(t, object{"manifests": []object{other, one}}))
	index["annotations"] = object{"io.containerd.image.name": name}
	return append(entries, entry{name: "index.json", content: text(t, object{"manifests": []object{index}})}), manifest
}

func TestDockerArchive(t *testing.T) {
	f, err := Open(write(t, docker(t, "amd64", "app:1", "registry.example.com/team/app")...), "amd64")
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	if len(f.Images) != 2 || f.Images[0].Ref != "docker.io/library/app:1" || f.Images[1].Ref != "registry.example.com/team/app:latest" {
		t.Fatalf("%+v", f.Images)
	}
	checkBlobs(t, f)
}

func TestLayoutKeepsDigests(t *testing.T) {
	entries, manifest := oci(t, "registry.example.com/team/app:1")
	// docker writes its own form beside it.
	f, err := Open(write(t, append(entries, docker(t, "amd64", "app:1")...)...), "amd64")
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	if len(f.Images) != 1 || f.Images[0].Ref != "registry.example.com/team/app:1" || f.Images[0].Manifest.Digest != digest.FromString(manifest).String() {
		t.Fatalf("%+v", f.Images)
	}
	checkBlobs(t, f)
}

// checkBlobs checks that each blob that an image names can be read, and is what its digest says.
func checkBlobs(t *testing.T, f *File) {
	t.Helper()
	for _, i := range f.Images {
		for _, b := range append(i.Blobs, i.Manifest) {
			content, err := io.ReadAll(f.Blob(b.Digest))
			if err != nil || digest.FromBytes(content).String() != b.Digest || int64(len(content)) != b.Size {
				t.Errorf("blob %+v: %q, %v", b, content, err)
			}
		}
	}
}

func TestOtherPlatformsAreLeftOut(t *testing.T) {
	layout, _ := oci(t, "app:1")
	for want, entries := range map[string][]entry{"linux/amd64": docker(t, "amd64", "app:1"), "other platforms": layout} {
		f, err := Open(write(t, entries...), "arm64")
		if err != nil {
			t.Fatal(err)
		}
		defer f.Close()
		if len(f.Images) > 0 || f.Foreign["docker.io/library/app:1"] != want {
			t.Errorf("images %v, foreign %v, want %s", f.Images, f.Foreign, want)
		}
	}
}

func TestRefusals(t *testing.T) {
	for name, test := range map[string]struct {
		entries []entry
		arch    string
		want    string
	}{
		"no name":            {docker(t, "amd64"), "amd64", "save it by its name"},
		"a bad name":         {docker(t, "amd64", "App:1"), "amd64", "must be lowercase"},
		"a layer is missing": {append(docker(t, "amd64", "app:1")[:1:1], docker(t, "amd64", "app:1")[3]), "amd64", "lacks a/layer.tar"},
		"a damaged index":    {[]entry{{name: "index.json", content: "{"}}, "amd64", "index.json: unexpected end"},
		"no image":           {[]entry{{name: "notes.txt", content: "x"}}, "amd64", "docker save NAME:TAG"},
	} {
		t.Run(name, func(t *testing.T) {
			if _, err := Open(write(t, test.entries...), test.arch); err == nil || !strings.Contains(err.Error(), test.want) {
				t.Errorf("got %v, want %q", err, test.want)
			}
		})
	}
	packed := filepath.Join(t.TempDir(), "image.tar.xz")
	if err := os.WriteFile(packed, []byte("\xfd7zXZ and so on"), 0o644); err != nil {
		t.Fatal(err)
	}
	if _, err := Open(packed, "amd64"); err == nil || !strings.Contains(err.Error(), "decompress it first") {
		t.Errorf("a compressed file: %v", err)
	}
}
