package components

import (
	"path"
	"slices"
	"strings"

	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/config/kubeversion"
	"github.com/slipway/slipway/internal/node"
)

// EtcdVersion returns the version in the tag of the image that a manifest of etcd runs, such as 3.6.4, or "" if it has none.
func EtcdVersion(manifest []byte) string {
	image, _, _ := strings.Cut(etcdImage(manifest), "@")
	return kubeversion.Plain(image[strings.LastIndex(image, ":")+1:])
}

func etcdImage(manifest []byte) string {
	c, _ := ParseStaticPodContainer(map[string][]byte{layout.EtcdManifest: manifest}, layout.EtcdManifest) // a damaged one has none
	return c.Image
}

// EtcdManifestIn returns the manifest of etcd in s, or nil.
func EtcdManifestIn(s node.State) []byte {
	if i := slices.IndexFunc(s.Resources, isEtcdManifest); i >= 0 {
		return s.Resources[i].File.Content
	}
	return nil
}

func isEtcdManifest(r node.Resource) bool { return r.ID().StaticPod() == "etcd" }

// WithEtcdOf returns s with the manifest, the image and the tools of etcd that former has. The tools go with the member,
// because they open its data.
func WithEtcdOf(former, s node.State) node.State {
	image := node.KindImage.ID(etcdImage(EtcdManifestIn(former)))
	s.Resources, s.Spared = slices.Clone(s.Resources), slices.DeleteFunc(slices.Clone(s.Spared), func(id node.ResourceID) bool { return id == image })
	for _, r := range former.Resources {
		switch {
		case r.ID() == image:
			first := slices.IndexFunc(s.Resources, func(r node.Resource) bool { return r.Image != nil })
			s.Resources = slices.Insert(s.Resources, first, r)
		case isEtcdManifest(r), r.Binary != nil && path.Base(r.Binary.Path) == "etcdutl":
			if i := slices.IndexFunc(s.Resources, func(other node.Resource) bool { return other.ID() == r.ID() }); i >= 0 {
				s.Resources[i] = r
			}
		}
	}
	return s
}
