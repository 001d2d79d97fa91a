// Package bundletest writes small bundles for tests: real files in the real format, with a few bytes where
// programs and layers would be.
package bundletest

import (
	"archive/tar"
	"bytes"
	"encoding/json"
	"maps"
	"os"
	"slices"
	"sync"
	"testing"

	"github.com/klauspost/compress/zstd"
	digest "github.com/opencontainers/go-digest"

	"github.com/slipway/slipway/internal/base/blob"
	"github.com/slipway/slipway/internal/bundle"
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
