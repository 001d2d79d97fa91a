package operation

import (
	"errors"
	"fmt"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/state/journal"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/plan"
	"github.com/slipway/slipway/internal/statedir"
	"github.com/slipway/slipway/pki"
)

// Kind names an operation, mostly by its command. Other operators see that name while it has the lock.
type Kind string

// The kinds of operation. Each has a row in the table below.
const (
	Apply           Kind = node.ApplyCommand
	Rollback        Kind = "rollback"
	ReplaceOriginal Kind = "apply --replaces-original"
	Destroy         Kind = "destroy"
	Rotate          Kind = "certs rotate"
	Extend          Kind = "certs extend"
	Renew           Kind = "certs renew"
	Revoke          Kind = "certs revoke"
	Grant           Kind = "kubeconfig --user"
	Restore         Kind = node.RestoreCommand
	AbandonRestore  Kind = "restore --abandon"
	Recover         Kind = "etcd recover"
	AbandonRecovery Kind = "etcd recover --abandon"
	Defragment      Kind = "etcd defrag"
	RecoverSpace    Kind = "etcd alarm recover"
	Disarm          Kind = "etcd alarm disarm"
	Promote         Kind = "etcd promote"
	RemoveMember    Kind = "etcd remove"
	AdoptArchives   Kind = "etcd backups --replaces"
	Undelete        Kind = "undelete"
	Maintain        Kind = "maintain"
	NodeOut         Kind = "node out"
	NodeIn          Kind = "node in"
	NodeLost        Kind = "node lost"
	Stop            Kind = "stop"
	Start           Kind = "start"
	Power           Kind = "power"
	Images          Kind = "image"
	CreateToken     Kind = "token create"
	DeleteToken     Kind = "token delete"
	Drill           Kind = "drill"

	// These run on a node, without a cluster file.
	Init         Kind = "init"
	Join         Kind = "join"
	Reset        Kind = "reset"
	Upgrade      Kind = "upgrade"
	ExtendByHand Kind = "certs extend, by hand"
)

// lockPolicy is how an operation keeps others out during its steps, except those that are [plan.Step.Unlocked].
type lockPolicy int

const (
	// unlocked takes no lock. The operation is safe beside any other, or must work while one hangs.
	unlocked lockPolicy = iota + 1
	// asOperator holds the Lease while an API server answers. It fails if another command has it.
	asOperator
	// asApply is asOperator. Without an API server, the control planes keep a note that any operator's apply can take over.
	asApply
	// asNode holds the Lease through [Plan.Peers], and waits for other nodes.
	asNode
	// asEither is asNode on a node, and otherwise asOperator.
	asEither
)

// verdict is what an operation does about one that is unfinished.
type verdict int

const (
	allow   verdict = iota + 1 // it runs, and the other stays unfinished
	refuse                     // it fails, and says how the other is finished
	resume                     // its plan has what is left of the other
	replace                    // the other is given up, with the operator's consent
)

// rule is a row of the table. Its verdicts are about what this operator has left unfinished, except for otherApply.
// Another operator's restore, recovery or destroy stops all that lock, unless --break-lock is given.
type rule struct {
	lock                                           lockPolicy
	restore, recovery, version, rotation, takeover verdict
	otherApply                                     verdict // which the control planes have noted
}

// rules returns the table. version is an upgrade or a rollback.
func rules() map[Kind]rule {
	return map[Kind]rule{
		// lock, restore, recovery, version, rotation, takeover, another operator's apply
		Apply:           {asApply, refuse, refuse, resume, allow, resume, resume},
		Rollback:        {asApply, refuse, refuse, resume, allow, allow, resume},
		ReplaceOriginal: {asApply, refuse, refuse, allow, allow, allow, resume},
		Destroy:         {asOperator, replace, replace, replace, replace, replace, replace},

		Rotate: {asApply, refuse, refuse, refuse, resume, refuse, resume},
		// An expired CA stops an upgrade or a takeover. The plan of an extension then finishes them, and refuses otherwise.
		Extend: {asApply, refuse, refuse, resume, refuse, resume, resume},
		// A recovery may need certificates that have expired. A thief must be locked out at any time.
		Renew:  {asOperator, refuse, allow, allow, allow, allow, refuse},
		Revoke: {asOperator, allow, allow, allow, allow, allow, refuse},
		Grant:  {unlocked, allow, allow, allow, allow, allow, allow},

		Restore:         {asOperator, resume, replace, replace, allow, allow, replace},
		AbandonRestore:  {unlocked, resume, allow, allow, allow, allow, allow},
		Recover:         {asOperator, refuse, resume, allow, allow, allow, replace},
		AbandonRecovery: {asOperator, refuse, resume, allow, allow, allow, refuse},

		Defragment: {asOperator, refuse, refuse, allow, allow, allow, refuse},
		// A restore or a recovery cannot finish while etcd is full.
		RecoverSpace:  {asOperator, allow, allow, allow, allow, allow, refuse},
		Disarm:        {unlocked, allow, allow, allow, allow, allow, allow},
		Promote:       {asOperator, refuse, refuse, allow, allow, allow, refuse},
		RemoveMember:  {asEither, refuse, refuse, allow, allow, allow, refuse},
		AdoptArchives: {asOperator, refuse, refuse, allow, allow, allow, refuse},
		Undelete:      {asOperator, refuse, refuse, allow, allow, allow, refuse},

		Maintain: {asOperator, refuse, refuse, allow, allow, allow, refuse},
		NodeOut:  {asOperator, refuse, refuse, allow, allow, allow, refuse},
		NodeIn:   {asOperator, refuse, refuse, allow, allow, allow, refuse},
		Stop:     {asOperator, refuse, refuse, allow, allow, allow, refuse},
		Start:    {asOperator, refuse, refuse, allow, allow, allow, refuse},
		NodeLost: {unlocked, allow, allow, allow, allow, allow, allow},
		Power:    {unlocked, allow, allow, allow, allow, allow, allow},
		Images:   {unlocked, allow, allow, allow, allow, allow, allow},
		Drill:    {asOperator, refuse, refuse, refuse, allow, refuse, refuse},

		// A machine that joined during a restore or a recovery would learn of control planes that are gone.
		CreateToken: {unlocked, refuse, refuse, allow, allow, allow, allow},
		DeleteToken: {unlocked, allow, allow, allow, allow, allow, allow},

		Init:         {asApply, refuse, refuse, resume, allow, allow, resume},
		Join:         {asNode, allow, allow, allow, allow, allow, allow},
		Reset:        {asNode, allow, allow, allow, allow, allow, allow},
		Upgrade:      {asNode, refuse, refuse, resume, allow, allow, allow},
		ExtendByHand: {asNode, refuse, refuse, allow, allow, allow, allow},
	}
}

// command returns the name under which k holds the lock.
func (k Kind) command() string {
	if rules()[k].lock == asApply {
		return node.ApplyCommand
	}
	return string(k)
}

// column is a kind of unfinished operation, with the verdict of one row about it.
type column struct {
	name    string
	verdict verdict
	guard   func(*fleet.Fleet) error // fails if that operation is unfinished
}

// ownColumns returns the operations that only this state directory knows of.
func (r rule) ownColumns() []column {
	return []column{{"restore", r.restore, journal.GuardRestore}, {"recovery", r.recovery, journal.GuardRecovery}}
}

// columns adds the operations that the cluster records. Planning brings the state directory up to date about them.
func (r rule) columns() []column {
	return append(r.ownColumns(),
		column{"version", r.version, guardVersion},
		column{"rotation", r.rotation, guardRotation},
		column{"takeover", r.takeover, guardTakeover})
}

// Admit returns an error if the table refuses k because of this operator's unfinished restore or recovery. It connects
// to nothing.
func (k Kind) Admit(f *fleet.Fleet) error {
	r, known := rules()[k]
	if !known {
		return fmt.Errorf("the operation %q has no row in the table of kinds", k)
	}
	_, err := admit(f, r.ownColumns())
	return err
}

// admit returns an error for each unfinished operation whose verdict is refuse, and a risk for each that is replaced.
func admit(f *fleet.Fleet, columns []column) (replaced []plan.Risk, _ error) {
	if f.Dir == nil {
		return nil, nil
	}
	var refusals []error
	for _, c := range columns {
		switch c.verdict {
		case refuse:
			refusals = append(refusals, c.guard(f))
		case replace:
			if err := c.guard(f); err != nil {
				replaced = append(replaced, plan.ReplaceUnfinished.Says("This gives up another operation: "+err.Error(), c.name)...)
			}
		case allow, resume:
		}
	}
	return replaced, errors.Join(refusals...)
}

func guardVersion(f *fleet.Fleet) error {
	var j journal.VersionChange
	if _, err := f.Dir.Get(journal.VersionChangeFile, &j); err != nil || !j.Unfinished() {
		return err
	}
	from, to, command := j.From, j.To, f.CommandLine("apply")
	switch {
	case j.Back:
		from, to, command = j.To, j.From, f.CommandLine("rollback")
	case f.LocalNode != "":
		command = "slipway upgrade plan shows how"
	}
	return exit.New(exit.Input, fmt.Sprintf("a change from %s to %s is unfinished", from, to), "finish it first: "+command)
}

func guardRotation(f *fleet.Fleet) error {
	keys, err := f.ReadStoredCerts()
	if errors.Is(err, statedir.ErrEmpty) {
		return nil
	}
	if err != nil || keys.Rotation().Phase == pki.NotRotating {
		return err
	}
	return journal.RotationError(f, keys.Rotation())
}

func guardTakeover(f *fleet.Fleet) error {
	var j journal.TakeOver
	if _, err := f.Dir.Get(journal.TakeOverFile, &j); err != nil || !j.Unfinished {
		return err
	}
	return exit.New(exit.Input, "the takeover from kubeadm is unfinished", "finish it first: "+f.CommandLine("apply --take-over"))
}
