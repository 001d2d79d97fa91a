package node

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
	case r.Image != nil:
		return append([]Blob{r.Image.Manifest}, r.Image.Blobs...)
	}
	return nil
}
