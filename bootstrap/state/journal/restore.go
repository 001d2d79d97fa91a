package journal

import (
	"fmt"
	"net/netip"
	"strings"
	"time"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/config"
)

// RestoreRemedy returns a sentence with the command that finishes the interrupted restore j.
func RestoreRemedy(f *fleet.Fleet, j *Restore) string {
	source := j.File
	if j.RetiredKey {
		source += " --trust-retired-key"
	}
	if f.LocalNode == "" {
		return fmt.Sprintf("slipway restore -f %s %s finishes it", f.Cluster.File, source)
	}
	command := "slipway restore " + source
	if j.Kubernetes != f.Cluster.Kubernetes {
		command += " --kubernetes " + j.Kubernetes
	}
	if len(j.Former) > 0 {
		var names []string
		for _, w := range j.Former {
			names = append(names, w.Name)
		}
		command += " --gone " + strings.Join(names, ",")
	}
	return command + " finishes it"
}

// RestoreFile is the file in the state directory that holds the last [Restore]. It is written before anything is
// stopped, so that an interrupted restore can resume. It stays afterwards, because the next restore must start at a
// later revision.
const RestoreFile = "restore"

// Restore is the journal of one slipway restore: its source, its members and its progress.
type Restore struct {
	ID         string       `json:"id"`     // identifies the restore, and marks the data that it writes
	SHA256     string       `json:"sha256"` // of the snapshot
	File       string       `json:"file"`
	Taken      time.Time    `json:"taken"`
	Kubernetes string       `json:"kubernetes"`
	Members    string       `json:"members"`              // NAME=URL,… of all that get the data
	Former     []FormerNode `json:"former,omitempty"`     // earlier control planes, which are recorded nowhere else
	Copy       bool         `json:"copy,omitempty"`       // the original cluster may still run
	RetiredKey bool         `json:"retiredKey,omitempty"` // a retired key has signed the archive
	Bump       int64        `json:"bump"`                 // added to the snapshot's revision
	Base       int64        `json:"base"`                 // the revision that the restored cluster begins with
	Begun      time.Time    `json:"begun"`
	HasData    bool         `json:"seeded,omitempty"` // all control planes have the data, and may have served it since
	Finished   time.Time    `json:"finished,omitzero"`
}

// FormerNode is a machine that was part of the cluster before a restore.
type FormerNode struct {
	Name    string      `json:"name"`
	Role    config.Role `json:"role"`
	Address netip.Addr  `json:"address"`
}

// Unfinished reports whether the restore has begun and not finished.
func (j *Restore) Unfinished() bool { return !j.Begun.IsZero() && j.Finished.IsZero() }

// Token returns etcd's initial cluster token after the restore, for the cluster with that ID. Members from before the
// restore have another token, and cannot join.
func (j *Restore) Token(cluster string) string { return cluster + "-" + j.ID }

// GuardRestore returns an error if the state directory holds an unfinished restore.
func GuardRestore(f *fleet.Fleet) error {
	var j Restore
	if _, err := f.Dir.Get(RestoreFile, &j); err != nil || !j.Unfinished() {
		return err
	}
	return exit.New(exit.Input, j.UnfinishedMessage(), RestoreRemedy(f, &j))
}

// UnfinishedMessage returns the message that this restore is unfinished, with its file and its start time.
func (j *Restore) UnfinishedMessage() string {
	return fmt.Sprintf("a restore of %s, begun %s, is unfinished", j.File, j.Begun.Local().Format(time.DateTime))
}

// PendingFormer returns the former control planes that a new restore inherits from j and must also handle. A finished restore
// leaves none, unless byHand is set: a restore without SSH never stops or cleans other machines.
func (j *Restore) PendingFormer(byHand bool) []FormerNode {
	if !j.Unfinished() && !byHand {
		return nil
	}
	return j.Former
}

// NewCopyFile is the file in the state directory that holds a [NewCopy]. It exists from before a restore gives the
// directory the copy's ID until that restore ends.
const NewCopyFile = "new-copy"

// NewCopy holds the cluster IDs of the copy that a restore is making, and of its original.
type NewCopy struct {
	ID string `json:"id"`
	Of string `json:"of"` // ID of the original
}
