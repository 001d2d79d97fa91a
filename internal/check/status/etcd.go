package status

import (
	"fmt"
	"time"

	"github.com/slipway/slipway/internal/check"
)

// Etcd is the report of "slipway etcd status": the state of all members at one moment. A
// value that could not be read is zero, and Problems says why.
type Etcd struct {
	Cluster   string          `json:"cluster"`
	ID        string          `json:"id,omitempty"` // of etcd's cluster, hexadecimal
	Time      time.Time       `json:"time"`
	Health    Health          `json:"health"`             // down without quorum
	Voters    int             `json:"voters"`             // members that have a vote
	Voting    int             `json:"voting"`             // voters that are healthy
	Quorum    int             `json:"quorum"`             // healthy voters that etcd needs
	Tolerates int             `json:"tolerates"`          // how many more voters may fail
	KnownFrom string          `json:"knownFrom"`          // the member that gave the member list; "" if none answers
	Compared  *DataComparison `json:"compared,omitempty"` // nil if the members' data was not compared
	Members   []EtcdMember    `json:"members"`
	Problems  []check.Problem `json:"problems,omitempty"`
}

// HasQuorum reports whether a majority of the voters is healthy, which etcd needs to accept writes.
func (e *Etcd) HasQuorum() bool { return e.Voting >= e.Quorum && e.Quorum > 0 }

// DataComparison is the result of comparing the hashes of the etcd members' data at one revision.
type DataComparison struct {
	Revision int64  `json:"revision"`
	Members  int    `json:"members"` // how many were compared
	Agree    bool   `json:"agree"`
	Hash     string `json:"hash,omitempty"` // the common hash, hexadecimal; "" unless they agree
	Why      string `json:"why,omitempty"`  // why fewer than two members could be compared
}

// EtcdMember is the state of one etcd member. It also stands for a declared control plane that is not a
// member, and then has no ID.
type EtcdMember struct {
	Name     string   `json:"name"`           // the node's name, or else the member's own
	Node     string   `json:"node,omitempty"` // the declared node at its address; "" if there is none
	ID       string   `json:"id,omitempty"`   // hexadecimal, as etcdctl prints it
	Peer     string   `json:"peer"`           // URL
	Client   string   `json:"client,omitempty"`
	Answers  bool     `json:"answers"`
	Healthy  bool     `json:"healthy"` // it follows a leader and, if it votes, commits
	Error    string   `json:"error,omitempty"`
	Leader   bool     `json:"leader,omitempty"`
	Learner  bool     `json:"learner,omitempty"`
	Version  string   `json:"version,omitempty"`
	Storage  string   `json:"storage,omitempty"` // version of the database format, such as "3.6"
	Term     uint64   `json:"term"`
	Index    uint64   `json:"index"` // raft index committed
	Lag      uint64   `json:"lag"`   // entries of the leader that it has not applied yet
	Revision int64    `json:"revision"`
	DBBytes  int64    `json:"dbBytes"`          // size of the database file
	InUse    int64    `json:"inUse"`            // bytes of the file in use; defragmentation frees the rest
	Free     float64  `json:"free"`             // share of the file that is not in use, 0 to 1
	Quota    int64    `json:"quota"`            // bytes at which it takes no more writes
	Used     float64  `json:"quotaUsed"`        // share of the quota that the file takes, 0 to 1
	Fsync    *float64 `json:"fsyncP99Seconds"`  // 99th percentile of WAL syncs in seconds; nil if unknown
	Commit   *float64 `json:"commitP99Seconds"` // the same for commits of the database
	Hash     string   `json:"hash,omitempty"`   // at the revision that was compared
	Alarms   []string `json:"alarms,omitempty"`
}

// Snapshot describes a snapshot file of etcd's data. It is the report of "slipway etcd snapshot".
type Snapshot struct {
	Path      string  `json:"path"`
	Member    string  `json:"member"` // the member that the snapshot was taken from
	Bytes     int64   `json:"bytes"`
	Revision  int64   `json:"revision"`
	Compacted int64   `json:"compacted"` // the revision of the last compaction
	Hash      string  `json:"hash"`      // over all data up to the revision, hexadecimal
	Compared  bool    `json:"compared"`  // Hash was checked against the member's own
	Quorum    bool    `json:"quorum"`    // etcd had quorum; if not, acknowledged writes may be missing
	Seconds   float64 `json:"seconds"`
}

// DefragResult is the result of "slipway etcd defrag" for one member.
type DefragResult struct {
	Member  string  `json:"member"`
	Before  int64   `json:"before"` // bytes of the database file
	After   int64   `json:"after"`
	Freed   int64   `json:"freed"`
	Seconds float64 `json:"seconds"`           // how long the member did not answer
	Skipped string  `json:"skipped,omitempty"` // why the member was left alone; "" if it was defragmented
}

// MembershipChange is the result of "slipway etcd remove": the member, and the quorum
// before and after.
type MembershipChange struct {
	Member string   `json:"member"`
	ID     string   `json:"id"`
	Before Majority `json:"before"`
	After  Majority `json:"after"`
	Notes  []string `json:"notes,omitempty"` // what the user still has to do

	Snapshot string `json:"snapshot,omitempty"` // the snapshot taken before the change; "" for none
}

// Majority holds the numbers that decide whether etcd has a quorum.
type Majority struct {
	Voters    int `json:"voters"`    // members that have a vote
	Voting    int `json:"voting"`    // voters that are healthy
	Quorum    int `json:"quorum"`    // healthy voters that etcd needs
	Tolerates int `json:"tolerates"` // how many more voters may fail
}

// HasQuorum reports whether there are voters, and enough of them are healthy.
func (m Majority) HasQuorum() bool { return m.Quorum > 0 && m.Voting >= m.Quorum }

// String returns a phrase such as "3 of 3 voters healthy, 1 may fail".
func (m Majority) String() string {
	may := fmt.Sprintf("%d may fail", m.Tolerates)
	if m.Tolerates == 0 {
		may = "none may fail"
	}
	return fmt.Sprintf("%d of %d voters healthy, %s", m.Voting, m.Voters, may)
}

// NewMajority returns the quorum and the fault tolerance for the given numbers of voters and healthy voters. Both are 0
// without voters.
func NewMajority(voters, healthy int) Majority {
	m := Majority{Voters: voters, Voting: healthy}
	if voters > 0 {
		m.Quorum = voters/2 + 1
		m.Tolerates = max(0, healthy-m.Quorum)
	}
	return m
}

// Alarm is an active alarm of one etcd member, as "slipway etcd alarm" lists it.
type Alarm struct {
	Kind   string `json:"kind"` // NOSPACE, CORRUPT
	Member string `json:"member"`
	ID     string `json:"id"`
}
