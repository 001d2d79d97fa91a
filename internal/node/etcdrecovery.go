package node

import (
	"time"

	"github.com/slipway/slipway/internal/client/etcd"
)

// EtcdCheck is what a machine's etcd data is good for, as a copy of it has shown that was started.
type EtcdCheck struct {
	Data     bool       `json:"data"`              // there is some
	Broken   string     `json:"broken,omitempty"`  // why etcd does not start from it
	Untried  string     `json:"untried,omitempty"` // why that could not be found out
	Last     etcd.Entry `json:"last"`              // of its log
	Revision int64      `json:"revision"`          // also of broken data, where it can be read; else 0
	Written  time.Time  `json:"written,omitzero"`  // when it was last written to, to some seconds; zero where nothing in it tells
}

// EtcdRecovery says how a member's data becomes that of a cluster of its own.
type EtcdRecovery struct {
	ID       string `json:"id"`       // of the recovery: data that bears it is never made again by the same one
	Member   string `json:"member"`   // the member's name
	Revision int64  `json:"revision"` // to begin with, later than any that a client can have seen
	// Abandon only deletes the copies that unfinished recoveries have left. The other fields are not used.
	Abandon bool `json:"abandon,omitempty"`
}
