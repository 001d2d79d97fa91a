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

// RestoreRemedy is what goes on with a restore that is unfinished.
func RestoreRemedy(f *fleet.Fleet, j *Restore) string {
	if f.LocalNode == "" {
		return fmt.Sprintf("slipway restore -f %s %s finishes it", f.Cluster.File, j.File)
	}
	command := "slipway restore " + j.File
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

// RestoreFile is the journal of a restore: it is there from before the first thing is stopped, so that a run after one that was cut
// off goes on where that stood, and it stays afterwards, for the revisions that were given out.
const RestoreFile = "restore"

// Restore is a restore.
type Restore struct {
	ID         string       `json:"id"`     // of this one; data that came from it bears it
	SHA256     string       `json:"sha256"` // of the snapshot
	File       string       `json:"file"`
	Taken      time.Time    `json:"taken"`
	Kubernetes string       `json:"kubernetes"`
	Members    string       `json:"members"`          // NAME=URL,… of all that get the data
	Former     []FormerNode `json:"former,omitempty"` // control planes there were: nobody else knows of them when all is done but them
	Copy       bool         `json:"copy,omitempty"`   // the original may run on beside the restored cluster
	Bump       int64        `json:"bump"`             // added to the snapshot's revision
	Base       int64        `json:"base"`             // the revision that the restored cluster begins with
	Begun      time.Time    `json:"begun"`
	HasData    bool         `json:"seeded,omitempty"` // all control planes have the data, and may have served it since
	Finished   time.Time    `json:"finished,omitzero"`
}

// FormerNode is a machine that was part of the cluster.
type FormerNode struct {
	Name    string      `json:"name"`
	Role    config.Role `json:"role"`
	Address netip.Addr  `json:"address"`
}

// Unfinished reports whether somebody has yet to finish it.
func (j *Restore) Unfinished() bool { return !j.Begun.IsZero() && j.Finished.IsZero() }

// Token is that of the membership that the restore makes: what is left of the one before cannot speak with it.
func (j *Restore) Token(cluster string) string { return cluster + "-" + j.ID }

// GuardRestore refuses all else while a restore is unfinished.
func GuardRestore(f *fleet.Fleet) error {
	var j Restore
	if _, err := f.Dir.Get(RestoreFile, &j); err != nil || !j.Unfinished() {
		return err
	}
	return exit.New(exit.Input, j.HalfWay(), RestoreRemedy(f, &j))
}

func (j *Restore) HalfWay() string {
	return fmt.Sprintf("a restore of %s, begun %s, is unfinished", j.File, j.Begun.Local().Format(time.DateTime))
}

// Pending are the former machines of a restore that was not finished: whoever begins anew has them to stop, too. By hand they are never
// stopped nor cleaned, so that they may be there with their disks after one that was.
func (j *Restore) Pending(byHand bool) []FormerNode {
	if !j.Unfinished() && !byHand {
		return nil
	}
	return j.Former
}

// NewCopyFile keeps a [NewCopy] from before a restore gives the state directory the ID of a copy until that restore ends.
const NewCopyFile = "new-copy"

// NewCopy is a copy that a restore is making.
type NewCopy struct {
	ID string `json:"id"`
	Of string `json:"of"` // ID of the original
}
