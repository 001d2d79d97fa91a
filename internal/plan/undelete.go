package plan

import (
	"slices"
	"time"
)

// Undelete is what "slipway undelete -o json" prints.
type Undelete struct {
	Archive string     `json:"archive"`
	Taken   time.Time  `json:"taken"`
	Applied bool       `json:"applied"`
	Objects []Recovery `json:"objects"`
	Unread  []string   `json:"unread,omitempty"` // kinds of the archive that could not be read
}

// Recovery is what an undelete does to one object.
type Recovery struct {
	ID      string         `json:"id"`
	Action  RecoveryAction `json:"action"`
	Notes   []string       `json:"notes,omitempty"`
	Empty   bool           `json:"empty,omitempty"` // a claim whose data is gone
	Before  string         `json:"before,omitempty"`
	After   string         `json:"after,omitempty"`
	Refused string         `json:"refused,omitempty"` // why it cannot be done
}

// RecoveryAction is the kind of a Recovery.
type RecoveryAction string

const (
	Create    RecoveryAction = "create"
	Overwrite RecoveryAction = "overwrite"
	Keep      RecoveryAction = "keep"   // it differs, and stays as it is
	Rebind    RecoveryAction = "rebind" // a volume is reserved for its old claim
	Finish    RecoveryAction = "finish" // an interrupted run has created it
)

// Writes reports whether it changes the cluster.
func (r Recovery) Writes() bool { return r.Action != Keep && r.Refused == "" }

// Complete reports whether nothing was refused or unread.
func (u *Undelete) Complete() bool {
	return len(u.Unread) == 0 && !slices.ContainsFunc(u.Objects, func(r Recovery) bool { return r.Refused != "" })
}
