package node

// ImageInfo describes an image in a machine's containerd.
type ImageInfo struct {
	Ref    string `json:"ref"`
	Digest string `json:"digest"` // of its manifest
	Pinned bool   `json:"pinned"` // the kubelet does not delete it
	Bundle bool   `json:"bundle"` // from the cluster's bundle
}
