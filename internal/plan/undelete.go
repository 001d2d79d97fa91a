package plan

import (
	"slices"
	"time"
)

// Undelete lists the objects that slipway backup undelete restores from an archive. The command prints it with -o json.
type Undelete struct {
	Archive string     `json:"backup"` // "" if no backup has the objects
	Taken   time.Time  `json:"taken,omitzero"`
	Applied bool       `json:"applied"`
	Objects []Recovery `json:"objects"`
	Unread  []string   `json:"unread,omitempty"` // kinds of the archive that could not be read

	DeletedVolumes []DeletedVolume `json:"deletedVolumes,omitempty"` // those that are not bound again
}

// DeletedVolume is a local volume that still has the data of a deleted claim.
type DeletedVolume struct {
	Name      string `json:"name"`
	Namespace string `json:"namespace"`
	Claim     string `json:"claim"`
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

// RecoveryAction says what an undelete does to an object.
type RecoveryAction string

// The actions of an undelete.
const (
	Create    RecoveryAction = "create"    // the object is missing, and is created
	Overwrite RecoveryAction = "overwrite" // it differs, and is replaced
	Keep      RecoveryAction = "keep"      // it differs, and stays as it is
	Rebind    RecoveryAction = "rebind"    // a volume is reserved for its old claim
	Finish    RecoveryAction = "finish"    // an interrupted run has created it
)

// Writes reports whether r changes the cluster: the object is neither kept nor refused.
func (r Recovery) Writes() bool { return r.Action != Keep && r.Refused == "" }

// Complete reports whether all kinds in the archive could be read, and no object was refused.
func (u *Undelete) Complete() bool {
	return len(u.Unread) == 0 && !slices.ContainsFunc(u.Objects, func(r Recovery) bool { return r.Refused != "" })
}
