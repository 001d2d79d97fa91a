package nodetest

import (
	"archive/tar"
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"os"
	"testing"

	"github.com/klauspost/compress/zstd"

	"github.com/slipway/slipway/internal/base/blob"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/node/machine"
)

// State returns a complete state with the resources rs, for the node cp-1 of the cluster "one".
func State(rs ...node.Resource) node.State {
	return node.State{Version: node.StateVersion, Cluster: "one", Node: "cp-1", Resources: rs}
}

// File returns a file resource with mode 0644 that belongs to the current user.
func File(path, content string) node.Resource {
	return node.Resource{
		File: &node.File{Path: path, Mode: 0o644, User: os.Getuid(), Group: os.Getgid(), Content: []byte(content)},
	}
}

// Dir returns a directory resource with mode 0750 that belongs to the current user.
func Dir(path string) node.Resource {
	return node.Resource{Dir: &node.Dir{Path: path, Mode: 0o750, User: os.Getuid(), Group: os.Getgid()}}
}

// Sysctl returns a resource for a kernel parameter.
func Sysctl(key, value string) node.Resource {
	return node.Resource{Sysctl: &node.Sysctl{Key: key, Value: value}}
}

// StoreBinary puts content into the machine's blob store, compressed as in a bundle, and returns the resource that installs it
// at path.
func StoreBinary(t *testing.T, m machine.Machine, path, content string) node.Resource {
	t.Helper()
	enc, err := zstd.NewWriter(nil)
	if err != nil {
		t.Fatal(err)
	}
	packed := enc.EncodeAll([]byte(content), nil)
	name, err := blob.EntryName(node.Hash(packed))
	if err != nil {
		t.Fatal(err)
	}
	var buf bytes.Buffer
	w := tar.NewWriter(&buf)
	if err := errors.Join(w.WriteHeader(&tar.Header{Name: name, Size: int64(len(packed)), Mode: 0o644})); err != nil {
		t.Fatal(err)
	}
	if _, err := w.Write(packed); err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(w.Close(), m.Blobs().Receive(&buf)); err != nil {
		t.Fatal(err)
	}
	sum := sha256.Sum256([]byte(content))
	return node.Resource{Binary: &node.Binary{Path: path, Mode: 0o755, SHA256: hex.EncodeToString(sum[:]), Size: int64(len(content)),
		Blob: node.Blob{Digest: node.Hash(packed), Size: int64(len(packed))}}}
}
