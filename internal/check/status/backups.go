package status

import "time"

// Backups is the state of the scheduled backups: their schedules, and the latest successful and failed runs. A run
// is nil if there has been none of its kind.
type Backups struct {
	Schedule    string     `json:"schedule"`              // a systemd calendar expression
	Verify      string     `json:"verify,omitempty"`      // the schedule of verifications; "" for none
	Made        *BackupRun `json:"made,omitempty"`        // the last successful backup
	MakeFailed  *BackupRun `json:"makeFailed,omitempty"`  // the last failed backup
	Proven      *BackupRun `json:"proven,omitempty"`      // the last successful verification
	ProofFailed *BackupRun `json:"proofFailed,omitempty"` // the last failed verification
}

// BackupRun is the result of one scheduled backup or verification on one control plane.
type BackupRun struct {
	Node     string    `json:"node"`
	Began    time.Time `json:"began"`
	Ahead    bool      `json:"ahead,omitempty"`   // Began is in the future, so a clock is or was wrong
	Seconds  float64   `json:"seconds"`           // duration
	Archive  string    `json:"archive,omitempty"` // the archive's name
	Places   []string  `json:"places,omitempty"`  // where the archive is stored
	Bytes    int64     `json:"bytes,omitempty"`
	Revision int64     `json:"revision,omitempty"` // etcd's revision in the archive
	Kept     []string  `json:"kept,omitempty"`     // where old archives could not be deleted, and why
	Found    string    `json:"found,omitempty"`    // what a verification has confirmed
	Open     []string  `json:"open,omitempty"`     // what a verification could not check
	Error    string    `json:"error,omitempty"`
}

// IsNewerThan reports whether t began after good. It is false if t is nil, and otherwise true if good is nil. A run that
// is dated in the future counts as older than one that is not.
func (t *BackupRun) IsNewerThan(good *BackupRun) bool {
	if t == nil || good == nil {
		return t != nil
	}
	if t.Ahead != good.Ahead {
		return good.Ahead
	}
	return t.Began.After(good.Began)
}
