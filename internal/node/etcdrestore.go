package node

// EtcdRestoreRequest asks a machine to replace its etcd data with a snapshot, as a member of a new etcd cluster. The snapshot
// follows the request on the same stream.
type EtcdRestoreRequest struct {
	ID             string `json:"id"`       // of the restore; repeating a request with the same ID changes nothing
	SHA256         string `json:"sha256"`   // of the snapshot, in hex
	Size           int64  `json:"size"`     // of the snapshot, in bytes
	Member         string `json:"member"`   // the member's name
	PeerURL        string `json:"peer"`     // the member's peer URL
	InitialCluster string `json:"initial"`  // NAME=URL,… of all members
	Token          string `json:"token"`    // initial cluster token, which keeps the former members out
	Revision       int64  `json:"revision"` // added to the snapshot's revision, to exceed any that clients saw
	Mark           *File  `json:"mark"`     // the marker file that etcd needs in its data to start
}

// SpaceNeeded returns the free disk space that the restore needs, in bytes: room for the snapshot and for the data made from
// it.
func (s EtcdRestoreRequest) SpaceNeeded() int64 { return 2*s.Size + 64<<20 }

// EtcdOrigin says whether a machine has etcd data, which restore or recovery made it, and whether etcd runs.
type EtcdOrigin struct {
	ID      string `json:"id,omitempty"`      // of the restore or recovery; "" for none
	HasData bool   `json:"member"`            // the member's data directory exists
	Running bool   `json:"running,omitempty"` // an etcd process runs
}
