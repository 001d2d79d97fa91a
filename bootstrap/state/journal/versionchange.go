package journal

import (
	"time"

	"github.com/slipway/slipway/internal/client/kube"
)

// VersionChangeFile is the file in the state directory that holds the last [VersionChange]. It is written before the
// first step, so that an interrupted upgrade can resume. It stays afterwards for slipway rollback.
const VersionChangeFile = "rollout"

// VersionChange is the journal of an upgrade of Kubernetes, or of its rollback.
type VersionChange struct {
	From     string              `json:"from"`
	To       string              `json:"to"`
	Begun    time.Time           `json:"begun"`
	Snapshot string              `json:"snapshot,omitempty"` // path of the etcd snapshot from before the upgrade
	Forms    kube.StorageFormats `json:"forms,omitzero"`     // what API servers of From can read
	Back     bool                `json:"back,omitempty"`     // it is being rolled back, from To to From
	Inferred bool                `json:"inferred,omitempty"` // found half done; Snapshot and Forms are from later
	Finished time.Time           `json:"finished,omitzero"`
}

// Unfinished reports whether the upgrade or rollback has begun and not finished.
func (j *VersionChange) Unfinished() bool { return !j.Begun.IsZero() && j.Finished.IsZero() }
