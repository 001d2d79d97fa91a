package node

import (
	"fmt"
	"path"
	"strings"

	"github.com/slipway/slipway/internal/base/layout"
)

// Resource is one thing that Slipway manages on a machine, such as a file or a systemd unit. Exactly one field is set.
type Resource struct {
	Dir    *Dir    `json:"dir,omitempty"`
	File   *File   `json:"file,omitempty"`
	Binary *Binary `json:"binary,omitempty"`
	Image  *Image  `json:"image,omitempty"`
	Unit   *Unit   `json:"unit,omitempty"`
	Sysctl *Sysctl `json:"sysctl,omitempty"`
	Module *Module `json:"module,omitempty"`
	Mount  *Mount  `json:"mount,omitempty"`
	Swap   *Swap   `json:"swap,omitempty"`

	Account  *Account  `json:"account,omitempty"`
	Firewall *Firewall `json:"firewall,omitempty"`

	SELinuxModule *SELinuxModule `json:"selinuxModule,omitempty"`
}

// Dir is a directory that must exist with this mode and owner.
type Dir struct {
	Path string `json:"path"`
	Mode uint32 `json:"mode"` // permission bits
	User int    `json:"user,omitempty"`
	// Group is the owning group's number.
	Group int `json:"group,omitempty"`
	// Volumes is set for the directory of local volumes. It gets a mark, and is left alone while its disk is missing.
	Volumes bool `json:"volumes,omitempty"`
	// Shared leaves the mode and the owner of an existing directory alone, because other tools set them.
	Shared bool `json:"shared,omitempty"`
}

// File is a resource for a file with exactly this content, mode and owner, or for a symbolic link.
type File struct {
	Path    string `json:"path"`
	Mode    uint32 `json:"mode"`
	User    int    `json:"user,omitempty"` // numeric, as is Group
	Group   int    `json:"group,omitempty"`
	Content []byte `json:"content"`
	Secret  bool   `json:"secret,omitempty"` // show only a keyed digest of the content
	Link    string `json:"link,omitempty"`   // target of the symbolic link; only Path applies to a link
	Host    bool   `json:"host,omitempty"`   // see [Resource.IsHost]
	// Syntax is set for settings. A file with the same values is then no difference, whatever its comments and order.
	Syntax Syntax `json:"syntax,omitempty"`
	// LayerOf makes the file a symbolic link to a copy of the layer that holds this file of an image. The image must be
	// earlier in the state. Only Path applies, and it must change whenever the image does.
	LayerOf *ImageFile `json:"layerOf,omitempty"`
	// Once marks a file that is created only once: the marker in etcd's data. If the file and the data disappear later,
	// converging fails with this text as its error.
	Once string `json:"once,omitempty"`
	// Data is the data directory of the static pod whose manifest this file is, or nil.
	Data *DataDir `json:"data,omitempty"`
	// RestartOn are the files that the static pod whose manifest this file is reads at its start. They are earlier in the
	// state. If one of them was edited on the machine, its repair restarts the pod.
	RestartOn []ResourceID `json:"restartOn,omitempty"`
	// Renewal is set for a certificate that the machine renews by itself. A renewed one is no difference.
	Renewal *Renewal `json:"renewal,omitempty"`
}

// Syntax is the format of a [File] with settings.
type Syntax string

// The values of [Syntax].
const (
	TOML Syntax = "toml"
	YAML Syntax = "yaml"
)

// Renewal says how the certificate in a [File] is renewed.
type Renewal struct {
	CA []byte `json:"ca"` // the certificate of the CA that must have signed it, in PEM
	// ByKubelet says that the kubelet rotates certificate and key. The content is written only if it has no usable ones.
	ByKubelet bool `json:"byKubelet,omitempty"`
}

// DataDir is the data directory of a static pod, with the user and the group that must own everything in it. Converging
// stops the pod while it corrects the ownership.
type DataDir struct {
	Path  string `json:"path"`
	User  int    `json:"user"`
	Group int    `json:"group"`
}

// Account is a resource for a system user without login, and a group of the same name.
type Account struct {
	Name  string `json:"name"`
	User  int    `json:"user"`
	Group int    `json:"group"`
}

// Blob identifies one file of a bundle by its digest and size.
type Blob struct {
	Digest    string `json:"digest"` // "sha256:…" of the bytes as stored and sent
	Size      int64  `json:"size"`   // bytes as stored and sent
	MediaType string `json:"mediaType,omitempty"`
}

// Binary is a resource for an executable. Its content comes from a zstd-compressed blob, or from an [Image] that is
// earlier in the state.
type Binary struct {
	Path   string     `json:"path"`
	Mode   uint32     `json:"mode"`   // with In, it must be the mode in the image: both may be one file
	SHA256 string     `json:"sha256"` // hex, of the executable itself
	Size   int64      `json:"size"`   // bytes of the executable itself
	Blob   Blob       `json:"blob,omitzero"`
	In     *ImageFile `json:"in,omitempty"` // nil where there is a Blob
	// Shared means that other tools may install their own file at Path. Slipway never replaces such a file.
	Shared bool `json:"shared,omitempty"`
}

// ImageFile is a file in an image.
type ImageFile struct {
	Ref  string `json:"ref"`
	Path string `json:"path"` // absolute, in the image; no part of it is a link
	// Layers are set if the image is no resource of the state. The file is then taken from them, without containerd.
	Layers []Blob `json:"layers,omitempty"`
}

// Image is an OCI image that containerd (namespace k8s.io) must hold and have unpacked.
type Image struct {
	Ref      string `json:"ref"`
	Manifest Blob   `json:"manifest"`
	Blobs    []Blob `json:"blobs"` // config and layers
}

// Unit is a resource for a systemd unit that must be enabled and running. Its unit file is a [File] earlier in the
// state. It is restarted once if a resource in RestartOn has changed since its last start.
type Unit struct {
	Name      string       `json:"name"`
	RestartOn []ResourceID `json:"restartOn,omitempty"`
	// Checkpoints are files that the unit writes and can create again, by path, with a digest of the settings that they
	// are valid for. Before the unit starts with another digest, the file is deleted.
	Checkpoints map[string]string `json:"checkpoints,omitempty"`
}

// Sysctl is a kernel parameter, set now and kept over reboots.
// Optional ones that the machine lacks or that are read-only there are left alone.
type Sysctl struct {
	Key      string `json:"key"` // net.ipv4.ip_forward
	Value    string `json:"value"`
	Optional bool   `json:"optional,omitempty"`
	Host     bool   `json:"host,omitempty"` // see [Resource.IsHost]
}

// Module is a resource for a kernel module that must be loaded now and on boot. A built-in module counts as loaded.
type Module struct {
	Name string `json:"name"`
	Host bool   `json:"host,omitempty"` // see [Resource.IsHost]
}

// Swap is a resource that turns all swap off, and comments it out in /etc/fstab.
type Swap struct{}

// ID names the resource in changes and events: "file /etc/hosts", "unit kubelet.service".
func (r Resource) ID() ResourceID {
	switch {
	case r.Dir != nil:
		return KindDir.ID(r.Dir.Path)
	case r.File != nil:
		return KindFile.ID(r.File.Path)
	case r.Binary != nil:
		return KindBinary.ID(r.Binary.Path)
	case r.Image != nil:
		return KindImage.ID(r.Image.Ref)
	case r.Unit != nil:
		return KindUnit.ID(r.Unit.Name)
	case r.Sysctl != nil:
		return KindSysctl.ID(r.Sysctl.Key)
	case r.Module != nil:
		return KindModule.ID(r.Module.Name)
	case r.Mount != nil:
		return KindMount.ID(r.Mount.Path)
	case r.Swap != nil:
		return ResourceID(KindSwap)
	case r.SELinuxModule != nil:
		return KindSELinuxModule.ID(r.SELinuxModule.Name)
	case r.Account != nil:
		return KindAccount.ID(r.Account.Name)
	case r.Firewall != nil:
		return KindFirewall.ID(string(r.Firewall.Tool))
	}
	return "empty"
}

// Blobs returns the blobs that a machine needs to create r. Only binaries and images have any.
func (r Resource) Blobs() []Blob {
	switch {
	case r.Binary != nil && r.Binary.In == nil:
		return []Blob{r.Binary.Blob}
	case r.Binary != nil:
		return r.Binary.In.Layers
	case r.Image != nil:
		return append([]Blob{r.Image.Manifest}, r.Image.Blobs...)
	}
	return nil
}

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

// Mount is a resource for a bind mount of the directory Source at Path, from which programs can run. Source equals Path
// if the mount only lifts noexec. Source is created before the first mount, and never again: its disk may be missing.
type Mount struct {
	Path   string `json:"path"`
	Source string `json:"source"`
}

// Script returns the shell commands that make the mount at boot, on one line and without quotes. They are idempotent,
// and fail unless Source has a [layout.DataMark] whose line is in this machine's inventory.
func (m Mount) Script() string {
	if m.Source == m.Path {
		return m.BindScript()
	}
	return fmt.Sprintf("grep -qsFf %[1]s %[2]s %[3]s || { echo %[1]s is missing or belongs to another node >&2; exit 1; }; ",
		layout.DataMark(m.Source), InventoryFile, InventoryCopy) + m.BindScript()
}

// BindScript is like [Mount.Script], but does not check the mark. The mount gets a peer group of its own, so that the
// mounts of pods do not appear at Source too.
func (m Mount) BindScript() string {
	// --make-shared fails unless Path is a mount point. mountpoint(1) also counts a mount that another hides.
	return fmt.Sprintf("if ! { [ %[1]s -ef %[2]s ] && mount --make-shared %[2]s 2>/dev/null; }; then "+
		"mount --bind %[1]s %[2]s; mount --make-private %[2]s; mount --make-shared %[2]s; fi; "+
		"mount -o remount,bind,exec %[2]s", m.Source, m.Path)
}
