package journal

import (
	"cmp"
	"errors"
	"time"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/internal/base/exit"
)

// Recovery is what it takes to make a cluster of the one member that is left. The state directory keeps it from before the first
// change until the last, so that a run which is cut off is gone on with, by the same member.
type Recovery struct {
	Survivor string    `json:"survivor"`
	Begun    time.Time `json:"begun"`
	Revision int64     `json:"revision"`           // the last that the survivor has
	Written  time.Time `json:"written,omitzero"`   // when it was last written to, to some seconds; zero where nothing tells
	Reached  int64     `json:"reached"`            // the last revision that is known of any member
	Base     int64     `json:"base"`               // that the cluster goes on from, later than any that a client can have seen
	Others   []Other   `json:"others"`             // what there is to say of each other control plane
	GivenUp  []string  `json:"givenUp,omitempty"`  // those whose members are lost for good, as people said
	Voters   int       `json:"voters"`             // how many etcd had; 0 where an older program began it
	Snapshot string    `json:"snapshot,omitempty"` // of what the survivor has, in the state directory
	Forced   bool      `json:"forced"`             // the survivor may be the only member already
	GoesOn   bool      `json:"-"`                  // it was begun before, and cut off
	Replaced bool      `json:"-"`                  // another operator has taken the cluster over since

	Etcd      []byte `json:"etcd"` // the survivor's manifests
	APIServer []byte `json:"apiServer"`
}

// Id is the name that the survivor's new data bears.
func (p *Recovery) Id() string { return p.Begun.Format("20060102T150405Z") + "-recover" }

func (p *Recovery) Electorate() int { return cmp.Or(p.Voters, len(p.Others)+1) }

// Other is a control plane that is no member afterwards.
type Other struct {
	Name    string `json:"name"`
	Address string `json:"address"`
	Is      string `json:"is"`
	Silent  bool   `json:"silent"` // it does not answer, so that nothing can be done to it
}

const RecoveryFile = "recovery"

// ErrRecovery matches the errors that [RecoveryError] returns.
var ErrRecovery = errors.New("the recovery of etcd is refused or unfinished")

// RecoveryError returns the error about a cluster that must not be recovered, or whose recovery must be finished first.
// code is [exit.Quorum] if a recovery is unfinished, and [exit.Failed] otherwise.
func RecoveryError(code int, what, remedy string) error {
	return exit.New(code, what, remedy).WithKind(ErrRecovery)
}

// GuardRecovery refuses to change a cluster while its recovery is unfinished.
func GuardRecovery(f *fleet.Fleet) error {
	var kept Recovery
	if begun, err := f.Dir.Get(RecoveryFile, &kept); err != nil || !begun {
		return err
	}
	return RecoveryError(exit.Quorum, "the recovery of etcd from "+kept.Survivor+" is unfinished, begun "+kept.Begun.Format(time.DateTime),
		"finish it: "+f.CommandLine("etcd recover"))
}

// Needless reports whether the cluster is whole enough without a recovery, now that those are back.
func (p *Recovery) Needless(back []*fleet.Machine) bool {
	whole := len(back)
	if !p.Forced && whole > 0 {
		whole++ // the survivor is still one of them
	}
	return whole > p.Electorate()/2
}
