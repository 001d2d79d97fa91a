package node

import (
	"time"

	"github.com/slipway/slipway/internal/client/etcd"
)

// EtcdCheck is the result of starting etcd from a copy of a machine's data: whether that works, and how recent the data
// is.
type EtcdCheck struct {
	HasData  bool             `json:"data"`              // the machine has etcd data
	Broken   string           `json:"broken,omitempty"`  // why etcd cannot start from the data; "" if it can
	Untried  string           `json:"untried,omitempty"` // why the check itself failed; "" if it ran
	Last     etcd.LogPosition `json:"last"`              // the last entry of the raft log
	Revision int64            `json:"revision"`          // 0 if it cannot be read; may be set for broken data
	Written  time.Time        `json:"written,omitzero"`  // approximate time of the last write; zero if unknown
}

// EtcdRecoverRequest asks a machine to make its etcd member the only one of the cluster, after quorum was lost.
type EtcdRecoverRequest struct {
	ID       string `json:"id"`       // of the recovery; repeating a request with the same ID changes nothing
	Member   string `json:"member"`   // the member's name
	Revision int64  `json:"revision"` // the new revision, above any that a client can have seen
	// Abandon only deletes the copies that unfinished recoveries have left. The other fields are not used.
	Abandon bool `json:"abandon,omitempty"`
}
