// Package bundletest writes small bundles for tests: real files in the real format, with a few bytes where
// programs and layers would be.
package bundletest

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"encoding/json"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/klauspost/compress/zstd"
	digest "github.com/opencontainers/go-digest"

	"github.com/slipway/slipway/internal/base/blob"
	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/bundle"
	"github.com/slipway/slipway/internal/config/kubeversion"
	"github.com/slipway/slipway/internal/node"
)

// Blob returns the digest and size of the compressed blob that [Write] stores for a program with this content.
func Blob(t testing.TB, content string) node.Blob {
	t.Helper()
	b := pack(t, content)
	return node.Blob{Digest: digest.FromBytes(b).String(), Size: int64(len(b))}
}

// encoder is shared, because its tables cost more than all else in a small bundle.
var encoder = sync.OnceValues(func() (*zstd.Encoder, error) { return zstd.NewWriter(nil) })

func pack(t testing.TB, content string) []byte {
	t.Helper()
	enc, err := encoder()
	if err != nil {
		t.Fatal(err)
	}
	return enc.EncodeAll([]byte(content), nil)
}

// Write writes a bundle for a Kubernetes version to path. For each of contents, the bundle has a program named "tool"
// for all roles.
func Write(t testing.TB, path, kubernetes string, contents ...string) {
	t.Helper()
	WriteProgram(t, path, kubernetes, "tool", contents...)
}

// WriteProgram is like [Write], but takes the program's name.
func WriteProgram(t testing.TB, path, kubernetes, program string, contents ...string) {
	t.Helper()
	m := bundle.Manifest{Format: bundle.FormatVersion, Kubernetes: kubernetes, Arch: "amd64", Versions: map[string]string{program: "1.0"}}
	for _, c := range contents {
		m.Binaries = append(m.Binaries, bundle.Binary{
			Name: program, Roles: []string{"control-plane", "worker", "load-balancer"}, Size: int64(len(c)),
			SHA256: digest.FromString(c).Encoded(), Blob: Blob(t, c),
		})
	}
	blobs := map[string][]byte{}
	for _, c := range contents {
		blobs[Blob(t, c).Digest] = pack(t, c)
	}
	write(t, path, m, blobs)
}

// write writes a bundle of these blobs, by digest.
func write(t testing.TB, path string, m bundle.Manifest, blobs map[string][]byte) {
	t.Helper()
	var out bytes.Buffer
	archive := tar.NewWriter(&out)
	add := func(name string, content []byte) {
		if err := archive.WriteHeader(&tar.Header{Name: name, Size: int64(len(content)), Mode: 0o644, Format: tar.FormatUSTAR}); err != nil {
			t.Fatal(err)
		}
		if _, err := archive.Write(content); err != nil {
			t.Fatal(err)
		}
	}
	add("manifest.json", seal(t, m))
	for _, d := range slices.Sorted(maps.Keys(blobs)) {
		name, err := blob.EntryName(d)
		if err != nil {
			t.Fatal(err)
		}
		add(name, blobs[d])
	}
	if err := archive.Close(); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(path, out.Bytes(), 0o644); err != nil {
		t.Fatal(err)
	}
}

// seal encodes m with its digest, which is over its compact JSON without one.
func seal(t testing.TB, m bundle.Manifest) []byte {
	t.Helper()
	open, err := json.Marshal(m)
	if err != nil {
		t.Fatal(err)
	}
	m.Digest = digest.FromBytes(open).String()
	sealed, err := json.MarshalIndent(m, "", "  ")
	if err != nil {
		t.Fatal(err)
	}
	return append(sealed, '\n')
}

// WriteCluster writes to path a bundle that names every program and image that a cluster needs. The kubelet, the control
// plane, etcd and kube-proxy differ between versions of Kubernetes. The other parts do not. The media type of each blob
// is the architecture. edits change the manifest before it is written.
func WriteCluster(t testing.TB, path, kubernetes, arch string, edits ...func(*bundle.Manifest)) {
	t.Helper()
	WriteClusterWithEtcd(t, path, kubernetes, Etcd(kubernetes), arch, edits...)
}

// Etcd returns the version of etcd that [WriteCluster] gives a version of Kubernetes.
func Etcd(kubernetes string) string {
	return kubeversion.Etcd(kubernetes) + kubernetes[strings.LastIndex(kubernetes, "."):]
}

// WriteClusterWithEtcd is like [WriteCluster], with that version of etcd.
func WriteClusterWithEtcd(t testing.TB, path, kubernetes, etcd, arch string, edits ...func(*bundle.Manifest)) {
	t.Helper()
	m := bundle.Manifest{Format: bundle.FormatVersion, Kubernetes: kubernetes, Arch: arch, Versions: map[string]string{"kube": kubernetes, "etcd": etcd}}
	blobs := map[string][]byte{}
	add := func(name string) (version string, blob node.Blob) {
		switch {
		case strings.HasPrefix(name, "kube"):
			version = kubernetes
		case strings.HasPrefix(name, "etcd"):
			version = etcd
		default:
			version = "1.0.0"
		}
		content := name + " " + version + " " + arch
		blob = node.Blob{Digest: digest.FromString(content).String(), Size: int64(len(content)), MediaType: arch}
		blobs[blob.Digest] = []byte(content)
		return version, blob
	}
	roles := []string{"control-plane", "worker", "load-balancer"}
	for _, name := range append(strings.Fields("kube containerd containerd-shim-runc-v2 ctr crictl runc etcdctl etcdutl"), layout.StandardCNIPlugins()...) {
		name = filepath.Base(name)
		_, blob := add(name)
		m.Binaries = append(m.Binaries, bundle.Binary{Name: name, Roles: roles, Size: blob.Size, SHA256: digest.Digest(blob.Digest).Encoded(), Blob: blob})
	}
	for name := range strings.FieldsSeq("kube kube-proxy etcd pause slipway-network coredns metrics-server local-path-provisioner loadbalancer") {
		version, blob := add(name)
		m.Images = append(m.Images,
			bundle.Image{Name: name, Ref: bundle.ImageRef(name, version), Roles: roles, Manifest: blob, Source: version})
	}
	for _, edit := range edits {
		edit(&m)
	}
	write(t, path, m, blobs)
}

// WriteImages writes to path a bundle that holds these images, by name, and no program.
func WriteImages(t testing.TB, path, kubernetes string, images map[string]v1.Image) {
	t.Helper()
	m := bundle.Manifest{Format: bundle.FormatVersion, Kubernetes: kubernetes, Arch: "amd64"}
	blobs := map[string][]byte{}
	add := func(content []byte, err error) node.Blob {
		if err != nil {
			t.Fatal(err)
		}
		d := digest.FromBytes(content).String()
		blobs[d] = content
		return node.Blob{Digest: d, Size: int64(len(content))}
	}
	for name, image := range images {
		layers, err := image.Layers()
		if err != nil {
			t.Fatal(err)
		}
		mediaType, err := image.MediaType()
		if err != nil {
			t.Fatal(err)
		}
		i := bundle.Image{Name: name, Ref: bundle.ImageRef(name, kubernetes), Manifest: add(image.RawManifest()), Blobs: []node.Blob{add(image.RawConfigFile())}}
		i.Manifest.MediaType = string(mediaType)
		for _, layer := range layers {
			r, err := layer.Compressed()
			if err != nil {
				t.Fatal(err)
			}
			i.Blobs = append(i.Blobs, add(io.ReadAll(r)))
		}
		m.Images = append(m.Images, i)
	}
	write(t, path, m, blobs)
}

// WriteImageArchive writes an image for amd64 to path, as docker save does. It has a compressed layer with content, and
// an uncompressed one.
func WriteImageArchive(t testing.TB, path, name, content string) {
	t.Helper()
	var packed, archive bytes.Buffer
	w := gzip.NewWriter(&packed)
	if _, err := w.Write([]byte(content)); err != nil {
		t.Fatal(err)
	}
	if err := w.Close(); err != nil {
		t.Fatal(err)
	}
	config, err := json.Marshal(map[string]any{"os": "linux", "architecture": "amd64", "rootfs": map[string]any{
		"type": "layers", "diff_ids": []digest.Digest{digest.FromString(content), digest.FromString("plain")}}})
	if err != nil {
		t.Fatal(err)
	}
	out := tar.NewWriter(&archive)
	for _, e := range []struct{ name, content string }{
		{"config", string(config)}, {"packed", packed.String()}, {"plain", "plain"},
		{"manifest.json", `[{"Config":"config","RepoTags":["` + name + `"],"Layers":["packed","plain"]}]`},
	} {
		if err := out.WriteHeader(&tar.Header{Name: e.name, Size: int64(len(e.content)), Mode: 0o644}); err != nil {
			t.Fatal(err)
		}
		if _, err := out.Write([]byte(e.content)); err != nil {
			t.Fatal(err)
		}
	}
	if err := os.WriteFile(path, archive.Bytes(), 0o644); err != nil {
		t.Fatal(err)
	}
}
