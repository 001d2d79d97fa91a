package journal

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/check/status"
	"github.com/slipway/slipway/internal/client/kube"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/statedir"
	"github.com/slipway/slipway/pki"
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

// Recovery is the journal of slipway etcd recover, which rebuilds etcd from one surviving member. The state directory
// holds it from before the first change until after the last, so an interrupted recovery resumes with the same member.
type Recovery struct {
	Survivor string              `json:"survivor"`
	Begun    time.Time           `json:"begun"`
	Revision int64               `json:"revision"`           // the survivor's last revision
	Written  time.Time           `json:"written,omitzero"`   // approximate time of the survivor's last write; zero if unknown
	Reached  int64               `json:"reached"`            // the highest revision known of any member
	Base     int64               `json:"base"`               // the revision that the recovered cluster starts at
	Others   []OtherControlPlane `json:"others"`             // the other control planes
	GivenUp  []string            `json:"givenUp,omitempty"`  // control planes that answer, and whose data the operator has declared lost
	Voters   int                 `json:"voters"`             // voting members before the recovery
	Snapshot string              `json:"snapshot,omitempty"` // path of the snapshot of the survivor's data
	Forced   bool                `json:"forced"`             // the survivor may be the only member already
	Resumed  bool                `json:"-"`                  // this command resumes an interrupted recovery
	Replaced bool                `json:"-"`                  // another operator has taken the cluster over since

	Etcd      []byte `json:"etcd"` // the survivor's static pod manifest, as is APIServer
	APIServer []byte `json:"apiServer"`
}

// ID returns the identifier with which the survivor's new etcd data is marked.
func (p *Recovery) ID() string { return p.Begun.Format("20060102T150405Z") + "-recover" }

// Silent returns the names of the other control planes that did not answer when the recovery was planned.
func (p *Recovery) Silent() (names []string) {
	for _, o := range p.Others {
		if o.Silent {
			names = append(names, o.Name)
		}
	}
	return names
}

// OtherControlPlane is a control plane, other than the survivor, that a recovery removes from etcd.
type OtherControlPlane struct {
	Name    string `json:"name"`
	Address string `json:"address"`
	Is      string `json:"is"`     // its condition and what the recovery does to it, for the user
	Silent  bool   `json:"silent"` // it does not answer, and is left as it is
}

// RecoveryFile is the file in the state directory that holds an unfinished [Recovery].
const RecoveryFile = "recovery"

// ErrRecovery matches the errors that [RecoveryError] returns.
var ErrRecovery = errors.New("the recovery of etcd is refused or unfinished")

// RecoveryError returns the error about a cluster that must not be recovered, or whose recovery must be finished first.
// code is [exit.Quorum] if a recovery is unfinished, and [exit.Failed] otherwise.
func RecoveryError(code int, what, remedy string) error {
	return exit.New(code, what, remedy).WithKind(ErrRecovery)
}

// GuardRecovery returns an [ErrRecovery] if the state directory holds an unfinished recovery of etcd.
func GuardRecovery(f *fleet.Fleet) error {
	var kept Recovery
	if begun, err := f.Dir.Get(RecoveryFile, &kept); err != nil || !begun {
		return err
	}
	return RecoveryError(exit.Quorum,
		"the recovery of etcd from "+kept.Survivor+" is unfinished, begun "+kept.Begun.Format(time.DateTime),
		"finish it: "+f.CommandLine("etcd recover"))
}

// HasQuorumWith reports whether etcd has a quorum again without the recovery. back are the other members that have returned.
func (p *Recovery) HasQuorumWith(back []*fleet.Machine) bool {
	whole := len(back)
	if !p.Forced && whole > 0 {
		whole++ // the survivor is still one of them
	}
	return status.NewMajority(p.Voters, whole).HasQuorum()
}

// MinRevisionBump is the least number that a restore or a recovery adds to etcd's last known revision, so that no client has
// seen the new one. A busy cluster makes some hundred revisions a second. Read as microseconds, the number is less than
// a restore takes, so repeated restores do not overtake the clock: see [RevisionBeyond].
const MinRevisionBump = 10_000_000

// RevisionBeyond returns an etcd revision that no client can have seen, given the last known revision reached. It is at
// least now in Unix microseconds, because no cluster makes more than one revision a microsecond.
func RevisionBeyond(reached int64, now time.Time) int64 {
	return max(reached+MinRevisionBump, now.UnixMicro())
}

// MovedNodes returns, by name, the declared nodes whose address changes. Each has its former address and SSH address.
// They come from the state directory, which keeps them until the change is complete, or else from the certificate on
// the machine. MovedNodes needs the machines' facts.
func MovedNodes(f *fleet.Fleet) (map[string]config.Node, error) {
	applied, err := f.Dir.Nodes()
	if err != nil {
		return nil, err
	}
	moved := map[string]config.Node{}
	for _, n := range f.Cluster.Nodes {
		i := slices.IndexFunc(applied, func(a config.Node) bool { return a.Name == n.Name })
		var certified netip.Addr
		if m := f.Observed(n.Name); m != nil && m.Facts.Cluster == f.Certs.ClusterID() {
			certified = pki.DeployedAddress(n, m.Facts.Certificates)
		}
		switch {
		case i >= 0 && applied[i].Address != n.Address:
			n.Address, n.SSHAddress = applied[i].Address, applied[i].SSHAddress
		case certified.IsValid() && certified != n.Address.Unmap():
			n.Address = certified
		default:
			continue
		}
		moved[n.Name] = n
	}
	return moved, nil
}

// RebuildFile is the file in the state directory that holds an unfinished [Rebuild].
const RebuildFile = "rebuild"

// Rebuild is the decision to continue etcd from the data of one member, after most members have changed their
// addresses. It is recorded before the data of the other members is moved aside, and kept until etcd has a quorum.
type Rebuild struct {
	ID       string `json:"id"`
	Survivor string `json:"survivor"` // name of the control plane
	Revision int64  `json:"revision"` // at which etcd continues
}

// SaveRebuild writes r to the state directory. The zero Rebuild deletes the file.
func SaveRebuild(dir *statedir.Dir, r Rebuild) error {
	if r != (Rebuild{}) {
		return dir.Put(RebuildFile, r)
	}
	if found, err := dir.Get(RebuildFile, new(Rebuild)); err != nil || !found {
		return err
	}
	return dir.Delete(RebuildFile)
}

// RotationError returns the error that the rotation r is unfinished, with the commands that end it.
func RotationError(f *fleet.Fleet, r pki.Rotation) error {
	return exit.New(exit.Input, "the rotation of "+JoinKeys(r.Keys)+" is unfinished",
		"end it first: "+f.CommandLine("certs rotate")+" && "+f.CommandLine("certs rotate --finish"))
}

// JoinKeys returns the names of keys as a phrase.
func JoinKeys(keys []pki.Key) string {
	var names []string
	for _, key := range keys {
		names = append(names, string(key))
	}
	return fleet.JoinWithAnd(names)
}

// TakeOverFile is the file in the state directory that holds [TakeOver].
const TakeOverFile = "take-over"

// TakeOver is the journal of taking over a cluster that kubeadm made.
type TakeOver struct {
	Unfinished bool             `json:"unfinished"`
	Replaced   []map[string]any `json:"replaced"` // API objects from before the takeover; none is secret
}
