package journal

import (
	"time"

	"github.com/slipway/slipway/internal/client/kube"
)

// VersionChangeFile is the journal of a change of version: it is there from before the first step, so that a run after one
// that was cut off goes on where that stood, and it stays afterwards, for whoever wants to go back.
const VersionChangeFile = "rollout"

// VersionChange is a change of version.
type VersionChange struct {
	From     string              `json:"from"`
	To       string              `json:"to"`
	Begun    time.Time           `json:"begun"`
	Snapshot string              `json:"snapshot,omitempty"` // of etcd, before anything was changed
	Forms    kube.StorageFormats `json:"forms,omitzero"`     // what API servers of From can read
	Back     bool                `json:"back,omitempty"`     // it is being taken back, from To to From
	Inferred bool                `json:"inferred,omitempty"` // it was found half done, so Snapshot and Forms are not from before it
	Finished time.Time           `json:"finished,omitzero"`
}

// Unfinished reports whether somebody has yet to finish it.
func (j *VersionChange) Unfinished() bool { return !j.Begun.IsZero() && j.Finished.IsZero() }
