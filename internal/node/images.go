package node

// HeldImage describes an image in a machine's containerd.
type HeldImage struct {
	Ref    string `json:"ref"`
	Digest string `json:"digest"` // of its manifest
	Pinned bool   `json:"pinned"` // the kubelet does not delete it
	Bundle bool   `json:"bundle"` // from the cluster's bundle
}
