package node

import (
	"path"
	"strings"

	"github.com/slipway/slipway/internal/base/layout"
)

// ResourceID identifies a [Resource] on a machine. It is the kind, a space and the name: "file /etc/hosts".
// Inventories store this text and plans print it, so it must not change.
type ResourceID string

// ResourceKind is the first word of a [ResourceID].
type ResourceKind string

// There is one kind for each field of [Resource].
const (
	KindDir      ResourceKind = "dir"
	KindFile     ResourceKind = "file"
	KindBinary   ResourceKind = "binary"
	KindImage    ResourceKind = "image"
	KindUnit     ResourceKind = "unit"
	KindSysctl   ResourceKind = "sysctl"
	KindModule   ResourceKind = "module"
	KindMount    ResourceKind = "mount"
	KindSwap     ResourceKind = "swap" // its ID has no name
	KindAccount  ResourceKind = "account"
	KindFirewall ResourceKind = "firewall"

	KindSELinuxModule ResourceKind = "selinux-module"
)

// The IDs of the systemd units that run pods.
const (
	KubeletUnitID    = ResourceID(KindUnit + " " + layout.KubeletService)
	ContainerdUnitID = ResourceID(KindUnit + " " + layout.ContainerdService)
)

// ID returns the ID of the resource of kind k with the given name. The name of a directory, file or binary is its path.
func (k ResourceKind) ID(name string) ResourceID { return ResourceID(string(k) + " " + name) }

// StaticPodID returns the ID of the manifest file of the named static pod.
func StaticPodID(pod string) ResourceID { return KindFile.ID(layout.Manifests + "/" + pod + ".yaml") }

// Kind returns the first word of id.
func (id ResourceID) Kind() ResourceKind {
	kind, _, _ := strings.Cut(string(id), " ")
	return ResourceKind(kind)
}

// Name returns what follows the kind, such as a path or an image reference. It returns "" for swap.
func (id ResourceID) Name() string {
	_, name, _ := strings.Cut(string(id), " ")
	return name
}

// IsFileWithPrefix reports whether id identifies a [File] whose path begins with prefix.
func (id ResourceID) IsFileWithPrefix(prefix string) bool {
	return id.Kind() == KindFile && strings.HasPrefix(id.Name(), prefix)
}

// StaticPod returns the name of the static pod whose manifest id identifies, or "" for any other resource.
func (id ResourceID) StaticPod() string {
	if id.Kind() != KindFile || path.Dir(id.Name()) != layout.Manifests {
		return ""
	}
	return strings.TrimSuffix(path.Base(id.Name()), ".yaml")
}
