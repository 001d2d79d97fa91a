package node

import (
	"fmt"
	"strings"
	"time"

	"github.com/slipway/slipway/internal/base/sanitize"
	"github.com/slipway/slipway/internal/client/etcd"
)

// EtcdDataState says whether a control plane still has the data of its etcd member.
type EtcdDataState string

// The values of [EtcdDataState].
const (
	NoEtcdData      EtcdDataState = ""        // the machine never had any
	EtcdDataPresent EtcdDataState = "here"    // // the data is in its place
	EtcdDataAside   EtcdDataState = "aside"   // Slipway has moved it aside
	EtcdDataMissing EtcdDataState = "missing" // the data or its log is gone; the disk may not be mounted
	EtcdDataForeign EtcdDataState = "other"   // the data is another member's, or from an unfinished restore
)

// EtcdRestoreRequest asks a machine to replace its etcd data with a snapshot, as a member of a new etcd cluster.
type EtcdRestoreRequest struct {
	ID             string `json:"id"`       // of the restore; repeating a request with the same ID changes nothing
	Packed         Blob   `json:"packed"`   // the snapshot, packed with zstd, among the machine's blobs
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

// EtcdCheck is the result of starting etcd from a copy of a machine's data: whether that works, and how recent the data
// is.
type EtcdCheck struct {
	HasData  bool             `json:"data"`              // the machine has etcd data
	Broken   string           `json:"broken,omitempty"`  // why the member cannot safely go on with the data; "" if it can
	Untried  string           `json:"untried,omitempty"` // why the check itself failed; "" if it ran
	Last     etcd.LogPosition `json:"last"`              // the last entry of the raft log
	Revision int64            `json:"revision"`          // 0 if it cannot be read; may be set for broken data
	Written  time.Time        `json:"written,omitzero"`  // approximate time of the last write; zero if unknown
	Members  []etcd.Member    `json:"members,omitempty"` // that the database lists; none for broken data
}

// EtcdRecoverRequest asks a machine to make its etcd member the only one of the cluster, after quorum was lost.
type EtcdRecoverRequest struct {
	ID       string `json:"id"`       // of the recovery; repeating a request with the same ID changes nothing
	Member   string `json:"member"`   // the member's name
	Revision int64  `json:"revision"` // the new revision, above any that a client can have seen
	// Abandon only deletes the copies that unfinished recoveries have left. The other fields are not used.
	Abandon bool `json:"abandon,omitempty"`
}

// DescribeEtcdAside returns the message that etcd's data was moved to path on the named node, with the way back. flags
// are those that this restore needs beside the usual ones.
func DescribeEtcdAside(name, path string, flags ...string) string {
	flags = append([]string{"--accept unproven-backup"}, flags...)
	return fmt.Sprintf("moved to %s: delete it when it is not wanted any more. "+
		"To return the whole cluster to it: `slipway backup restore %s %s`",
		path, sanitize.ShellWord(name+":"+path), strings.Join(flags, " "))
}
