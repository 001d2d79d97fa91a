package bundletest

import (
	"strings"
	"testing"

	digest "github.com/opencontainers/go-digest"

	"github.com/slipway/slipway/internal/bundle"
	"github.com/slipway/slipway/internal/node"
)

// WriteCluster writes to path a bundle that names every program and image that a cluster needs. The kubelet, the control
// plane, etcd and kube-proxy differ between versions of Kubernetes. The other parts do not. The media type of each blob
// is the architecture. edits change the manifest before it is written.
func WriteCluster(t testing.TB, path, kubernetes, arch string, edits ...func(*bundle.Manifest)) {
	t.Helper()
	m := bundle.Manifest{Format: bundle.FormatVersion, Kubernetes: kubernetes, Arch: arch, Versions: map[string]string{"kube": kubernetes}}
	blobs := map[string][]byte{}
	add := func(name string) (version string, blob node.Blob) {
		version = "1.0.0"
		if strings.HasPrefix(name, "kube") || name == "etcd" {
			version = kubernetes
		}
		content := name + " " + version + " " + arch
		blob = node.Blob{Digest: digest.FromString(content).String(), Size: int64(len(content)), MediaType: arch}
		blobs[blob.Digest] = []byte(content)
		return version, blob
	}
	roles := []string{"control-plane", "worker", "load-balancer"}
	for name := range strings.FieldsSeq("kube containerd containerd-shim-runc-v2 ctr crictl runc bridge host-local loopback portmap etcdctl etcdutl") {
		_, blob := add(name)
		m.Binaries = append(m.Binaries, bundle.Binary{Name: name, Roles: roles, Size: blob.Size, SHA256: digest.Digest(blob.Digest).Encoded(), Blob: blob})
	}
	for name := range strings.FieldsSeq("kube kube-proxy etcd pause flannel coredns metrics-server local-path-provisioner loadbalancer") {
		version, blob := add(name)
		m.Images = append(m.Images,
			bundle.Image{Name: name, Ref: bundle.ImageRef(name, version), Roles: roles, Manifest: blob, Source: version})
	}
	for _, edit := range edits {
		edit(&m)
	}
	write(t, path, m, blobs)
}
