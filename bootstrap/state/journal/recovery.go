package journal

import (
	"errors"
	"time"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/check/status"
)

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
