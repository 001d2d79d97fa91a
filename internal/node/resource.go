package node

// Resource is exactly one of its fields.
type Resource struct {
	Dir    *Dir    `json:"dir,omitempty"`
	File   *File   `json:"file,omitempty"`
	Binary *Binary `json:"binary,omitempty"`
	Image  *Image  `json:"image,omitempty"`
	Unit   *Unit   `json:"unit,omitempty"`
	Sysctl *Sysctl `json:"sysctl,omitempty"`
	Module *Module `json:"module,omitempty"`
	Swap   *Swap   `json:"swap,omitempty"`

	Account *Account `json:"account,omitempty"`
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

// File is a file with exactly this content, or a link. Content of a Secret shows as a keyed digest everywhere.
type File struct {
	Path    string `json:"path"`
	Mode    uint32 `json:"mode"`
	User    int    `json:"user,omitempty"` // numeric, as is Group
	Group   int    `json:"group,omitempty"`
	Content []byte `json:"content"`
	Secret  bool   `json:"secret,omitempty"`
	Link    string `json:"link,omitempty"` // what it is a symbolic link to, "" for a file; a link has nothing else but its Path
	// Once is set for the mark in etcd's data, and says what is wrong when it is gone. It is made once. After that Converge fails with this
	// text and makes nothing.
	Once string `json:"once,omitempty"`
	// Data is set for a static pod's manifest, and is what the pod works on.
	Data *Data `json:"data,omitempty"`
}

// Data is a directory in which everything must belong to one user before the static pod starts that works on it. While that is mended, the
// pod is stopped.
type Data struct {
	Path  string `json:"path"`
	User  int    `json:"user"`
	Group int    `json:"group"`
}

// Account is a system user that programs run as, and a group of the same name. Nobody can log in as it.
type Account struct {
	Name  string `json:"name"`
	User  int    `json:"user"`
	Group int    `json:"group"`
}

// Blob is one content-addressed part of a bundle.
type Blob struct {
	Digest    string `json:"digest"` // "sha256:…" of the bytes as stored and sent
	Size      int64  `json:"size"`   // bytes as stored and sent
	MediaType string `json:"mediaType,omitempty"`
}

// Binary is an executable, sent as a zstd-compressed blob, or found in an image that is a resource before it.
type Binary struct {
	Path   string     `json:"path"`
	Mode   uint32     `json:"mode"`   // found in an image, the file's mode there: they may be one file
	SHA256 string     `json:"sha256"` // hex, of the executable itself
	Size   int64      `json:"size"`   // bytes of the executable itself
	Blob   Blob       `json:"blob,omitzero"`
	In     *ImageFile `json:"in,omitempty"` // nil where there is a Blob
	// Shared says that others may install their own at Path, before or after. Theirs is never replaced.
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

// Unit is a systemd unit whose file is a File resource before it. It is restarted once when a
// resource named in RestartOn (by ID) differs from what it was last started with.
type Unit struct {
	Name      string       `json:"name"`
	RestartOn []ResourceID `json:"restartOn,omitempty"`
}

// Sysctl is a kernel parameter, set now and kept over reboots.
// Optional ones that the machine lacks or that are read-only there are left alone.
type Sysctl struct {
	Key      string `json:"key"` // net.ipv4.ip_forward
	Value    string `json:"value"`
	Optional bool   `json:"optional,omitempty"`
}

// Module is a kernel module, loaded now and on boot. Built-in counts as loaded.
type Module struct {
	Name string `json:"name"`
}

// Swap off: swapped off now and commented out of /etc/fstab.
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
	case r.Swap != nil:
		return ResourceID(KindSwap)
	case r.Account != nil:
		return KindAccount.ID(r.Account.Name)
	}
	return "empty"
}

// Blobs lists what must be sent to the machine to make r.
func (r Resource) Blobs() []Blob {
	switch {
	case r.Binary != nil && r.Binary.In == nil:
		return []Blob{r.Binary.Blob}
	case r.Image != nil:
		return append([]Blob{r.Image.Manifest}, r.Image.Blobs...)
	}
	return nil
}
