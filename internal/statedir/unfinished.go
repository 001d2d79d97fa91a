package statedir

import (
	"net/netip"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/slipway/slipway/internal/base/safefile"
	"github.com/slipway/slipway/internal/check/status"
	"github.com/slipway/slipway/internal/client/kube"
	"github.com/slipway/slipway/internal/config"
)

// Unfinished lists the operations that have begun and not ended. Each entry holds only the decisions that a new plan
// could not observe. The phase of a rotation is not here, because it must be written together with the keys.
type Unfinished struct {
	Apply    bool          `json:"apply,omitzero"` // the last apply is running, has failed, or was interrupted
	Upgrade  VersionChange `json:"upgrade,omitzero"`
	Takeover bool          `json:"takeover,omitzero"` // of a cluster that kubeadm made
	Rebuild  Rebuild       `json:"rebuild,omitzero"`
	// At most one of Restore and Recovery is set.
	Restore  *Restore  `json:"restore,omitempty"`
	Recovery *Recovery `json:"recovery,omitempty"`
	Copy     Copy      `json:"copy,omitzero"`
	// Aftermath stays when a restore or a recovery ends, until an apply has done the rest.
	Aftermath *Aftermath `json:"aftermath,omitempty"`
	// Extension is the serial number of the keys that certs extend installs on this machine, in a cluster made by hand.
	Extension int `json:"extension,omitzero"`
}

// ReplacesData reports whether a restore or a recovery is unfinished.
func (u Unfinished) ReplacesData() bool { return u.Restore != nil || u.Recovery != nil }

// BeginRestore lists r as unfinished, in place of any other restore or recovery.
func (s *State) BeginRestore(r *Restore) {
	s.Unfinished.Restore, s.Unfinished.Recovery, s.Epoch = r, nil, max(s.Epoch, r.Base)
}

// BeginRecovery lists r as unfinished, in place of any other restore or recovery.
func (s *State) BeginRecovery(r *Recovery) {
	s.Unfinished.Restore, s.Unfinished.Recovery, s.Epoch = nil, r, RevisionBeyond(s.Epoch, r.Begun)
}

// EndReplacement ends the unfinished restore or recovery.
func (s *State) EndReplacement() {
	s.Unfinished.Restore, s.Unfinished.Recovery, s.Unfinished.Copy = nil, nil, Copy{}
}

// BeginAftermath notes that etcd has new data, whose revisions begin at base. gone names the control planes that the
// operator has declared dead. What an earlier restore has left to do stays.
func (s *State) BeginAftermath(base int64, gone []string) {
	var a Aftermath
	if s.Unfinished.Aftermath != nil {
		a = *s.Unfinished.Aftermath
	}
	a.Base, a.Gone = base, slices.Concat(a.Gone, gone)
	s.Unfinished.Aftermath = &a
}

// EndRestore notes that etcd serves the data of j, and leaves the rest to an apply.
func (s *State) EndRestore(j *Restore) {
	var gone []string
	for _, n := range j.Former {
		if n.Gone {
			gone = append(gone, n.Name)
		}
	}
	s.EndReplacement()
	s.BeginAftermath(j.Base, gone)
	s.Unfinished.Aftermath.Restore, s.Unfinished.Rebuild = j, Rebuild{}
}

// Restored returns the restore whose [Aftermath] is listed, or nil.
func (u Unfinished) Restored() *Restore {
	if u.Aftermath == nil {
		return nil
	}
	return u.Aftermath.Restore
}

// phasesLeft counts what remains of the last restore or recovery: the replacement of the data, and the [Aftermath].
func (u Unfinished) phasesLeft() int {
	switch {
	case u.ReplacesData():
		return 2
	case u.Aftermath != nil:
		return 1
	}
	return 0
}

// Merge updates s if other knows of a later restore or recovery, or of a later phase of the one that s lists. The serial numbers
// of records cannot decide that: restored data and machines that return both bring older records back.
// s always gets the notices of both.
func (s *State) Merge(other *State) {
	defer s.AddNotices(slices.Concat(s.Notices, other.Notices)...)
	isAhead := other.Epoch == s.Epoch && other.Unfinished.phasesLeft() < s.Unfinished.phasesLeft()
	if other.Epoch <= s.Epoch && !isAhead {
		return
	}
	restores := s.Unfinished.Restore != nil || other.Unfinished.Restore != nil
	if restores && other.Nodes != nil { // a restore also changes the nodes and the version
		*s = other.Shared()
		return
	}
	s.CopyReplacement(other)
}

// CopyReplacement gives s what other says about restores and recoveries.
func (s *State) CopyReplacement(other *State) {
	u := other.clone().Unfinished
	s.Epoch, s.Unfinished.Restore, s.Unfinished.Recovery, s.Unfinished.Copy = other.Epoch, u.Restore, u.Recovery, u.Copy
	s.Unfinished.Aftermath = u.Aftermath
}

// Aftermath is what an apply must know after a restore or a recovery has given etcd new data. A change makes a new value.
type Aftermath struct {
	Base int64    `json:"base"`           // the revision that the new data begins with
	Gone []string `json:"gone,omitempty"` // control planes that the operator has declared dead
	// DataLost names control planes whose missing etcd data the operator has given up.
	DataLost []string `json:"dataLost,omitempty"`
	Restore  *Restore `json:"restore,omitempty"` // nil if only a recovery has run
}

// StaleWorkers says which workers in restored data will not return, among those that neither the file nor the state knows.
type StaleWorkers string

// The values of [StaleWorkers].
const (
	NoWorkers      StaleWorkers = ""        // nothing tells
	AppliedWorkers StaleWorkers = "applied" // the state is up to date, so an apply has removed those that an apply had made
	AllWorkers     StaleWorkers = "all"     // the cluster is a new copy, and they belong to its original
)

// VersionChange is an upgrade of Kubernetes, or its rollback. It stays in the [State] afterwards, for slipway rollback.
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
func (c VersionChange) Unfinished() bool { return !c.Begun.IsZero() && c.Finished.IsZero() }

// VersionChange returns the unfinished change of version, or else the last one. It is zero if there was none.
func (s *State) VersionChange() VersionChange {
	if s.Unfinished.Upgrade.Unfinished() {
		return s.Unfinished.Upgrade
	}
	return s.Upgraded
}

// SetVersionChange makes c the last change of version, finished or not. The zero value forgets the last one.
func (s *State) SetVersionChange(c VersionChange) {
	if c.Unfinished() {
		s.Unfinished.Upgrade, s.Upgraded = c, VersionChange{}
	} else {
		s.Unfinished.Upgrade, s.Upgraded = VersionChange{}, c
	}
}

// Restore is one slipway backup restore: its source, its members and its progress. It is recorded before anything is stopped.
type Restore struct {
	ID         string       `json:"id"`     // identifies the restore, and marks the data that it writes
	SHA256     string       `json:"sha256"` // of the snapshot
	File       string       `json:"file"`
	Taken      time.Time    `json:"taken"`
	Kubernetes string       `json:"kubernetes"`
	Settings   string       `json:"settings"`             // keyed digest of the cluster file
	Members    string       `json:"members"`              // NAME=URL,… of all that get the data
	Former     []FormerNode `json:"former,omitempty"`     // earlier control planes, which are recorded nowhere else
	Copy       bool         `json:"copy,omitempty"`       // the original cluster may still run
	RetiredKey bool         `json:"retiredKey,omitempty"` // a retired key has signed the archive
	Bump       int64        `json:"bump"`                 // added to the snapshot's revision
	Base       int64        `json:"base"`                 // the revision that the restored cluster begins with
	Begun      time.Time    `json:"begun"`
	HasData    bool         `json:"hasData,omitempty"` // all control planes have the data, and may have served it since
	// ReplacesOriginal says that the operator has accepted the risk replace-original.
	ReplacesOriginal bool         `json:"replacesOriginal,omitempty"`
	Unproven         bool         `json:"unproven,omitempty"`   // and the risk unproven-backup
	FileSHA256       string       `json:"fileSHA256,omitempty"` // of the whole backup, to which the consent is bound
	Stale            StaleWorkers `json:"stale,omitempty"`
}

// MemberNames returns the names of the control planes that get the data.
func (j *Restore) MemberNames() (names []string) {
	for member := range strings.FieldsFuncSeq(j.Members, func(r rune) bool { return r == ',' }) {
		name, _, _ := strings.Cut(member, "=")
		names = append(names, name)
	}
	return names
}

// HasMajority reports whether the named control planes include a majority of those that get the data.
func (j *Restore) HasMajority(names []string) bool {
	all, found := j.MemberNames(), 0
	for _, name := range all {
		if slices.Contains(names, name) {
			found++
		}
	}
	return status.NewMajority(len(all), found).HasQuorum()
}

// IsFileAway reports whether the backup is a file that this computer does not have.
func (r *Restore) IsFileAway() bool {
	return r != nil && filepath.IsAbs(r.File) && !safefile.Exists(r.File)
}

// FormerNode is a machine that was part of the cluster before a restore.
type FormerNode struct {
	Name    string      `json:"name"`
	Role    config.Role `json:"role"`
	Address netip.Addr  `json:"address"`
	Gone    bool        `json:"gone,omitempty"` // the operator has declared it dead
}

// Token returns etcd's initial cluster token after the restore, for the cluster with that ID. Members from before the
// restore have another token, and cannot join.
func (j *Restore) Token(cluster string) string { return cluster + "-" + j.ID }

// Copy holds the cluster IDs of the copy that a restore is making, and of its original. It is saved before the state
// directory gets the copy's ID.
type Copy struct {
	ID string `json:"id"`
	Of string `json:"of"` // ID of the original
}

// Recovery is one slipway etcd recover, which rebuilds etcd from one surviving member. It is recorded before the first
// change, so an interrupted recovery resumes with the same member.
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

// OtherNodes returns the nodes of the other control planes.
func (p *Recovery) OtherNodes() (nodes []config.Node, err error) {
	for _, o := range p.Others {
		address, err := netip.ParseAddr(o.Address)
		if err != nil {
			return nil, err
		}
		nodes = append(nodes, config.Node{Name: o.Name, Role: config.ControlPlane, Address: address})
	}
	return nodes, nil
}

// OtherControlPlane is a control plane, other than the survivor, that a recovery removes from etcd.
type OtherControlPlane struct {
	Name    string `json:"name"`
	Address string `json:"address"`
	Is      string `json:"is"`     // its condition and what the recovery does to it, for the user
	Silent  bool   `json:"silent"` // it does not answer, and is left as it is
}

// MinRevisionBump is the least number that a restore or a recovery adds to etcd's last known revision, so that no client has
// seen the new one. A busy cluster makes some hundred revisions a second. Read as microseconds, the number is less than
// a restore takes, so repeated restores do not overtake the clock: see [RevisionBeyond].
const MinRevisionBump = 10_000_000

// RevisionBeyond returns an etcd revision that no client can have seen, given the last known revision reached. It is at
// least now in Unix microseconds, because no cluster makes more than one revision a microsecond.
//
// A fixed step is not enough. If only the archive is left, an earlier restore of it may have used those revisions.
// Until the year 2255, the result is exact for clients that read it as a double.
func RevisionBeyond(reached int64, now time.Time) int64 {
	return max(reached+MinRevisionBump, now.UnixMicro())
}

// Rebuild is the decision to continue etcd from the data of one member, after most members have changed their
// addresses. It is recorded before the data of the other members is moved aside, and kept until etcd has a quorum.
type Rebuild struct {
	ID       string `json:"id"`
	Survivor string `json:"survivor"` // name of the control plane
	Revision int64  `json:"revision"` // at which etcd continues
}
