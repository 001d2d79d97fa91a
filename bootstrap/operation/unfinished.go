package operation

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/slipway/slipway/bootstrap/reach"
	"github.com/slipway/slipway/internal/backup/restoreplan"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/base/sanitize"
	"github.com/slipway/slipway/internal/statedir"
	"github.com/slipway/slipway/pki"
)

// Each guard returns an error with a remedy if its operation is unfinished in s.

// GuardRestore returns an error if s lists an unfinished restore.
func GuardRestore(via *reach.Reach, s *statedir.State) error {
	r := s.Unfinished.Restore
	if r == nil {
		return nil
	}
	what := fmt.Sprintf("a restore of %s, begun %s, is unfinished", sanitize.Line(r.File), r.Begun.Local().Format(time.DateTime))
	if r.IsFileAway() {
		return exit.New(exit.Input, what, "this computer does not have that file, so "+restoreCommand(via, s, r)+
			" replaces the data once more. `slipway backup list` shows the backups")
	}
	return exit.New(exit.Input, what, restoreCommand(via, s, r)+" finishes it")
}

// restoreCommand returns the command that finishes r. A restore remembers what the operator has confirmed. But that of an
// earlier version has noted less, and a restore on a node can reach none of the former machines.
// A control plane that has left the file since r began counts as dead.
func restoreCommand(via *reach.Reach, s *statedir.State, r *statedir.Restore) string {
	v := restoreplan.View{Backup: r.File, InPlace: true, IsCopy: r.Copy, State: s, Dead: slices.DeleteFunc(r.MemberNames(), via.Cluster.Declares)}
	if v.IsFileAway = s.Unfinished.Restore.IsFileAway(); v.IsFileAway {
		v.Backup = ""
	}
	for _, n := range via.Cluster.ControlPlanes() {
		v.Staying = append(v.Staying, n.Name)
	}
	c := restoreplan.Needs(v)
	c.AcceptIf(r.RetiredKey, restoreplan.RetiredKey)
	c.AcceptIf(r.ReplacesOriginal, restoreplan.ReplaceOriginal)
	if via.LocalNode == "" {
		return c.String()
	}
	if r.Kubernetes != via.Cluster.Kubernetes {
		c.Flags = []string{"--kubernetes", r.Kubernetes}
	}
	for _, n := range r.Former {
		c.Gone = append(c.Gone, n.Name)
	}
	return c.String()
}

// GuardAftermath returns an error if s lists a restore or a recovery that no apply has followed to its end.
func GuardAftermath(via *reach.Reach, s *statedir.State) error {
	a := s.Unfinished.Aftermath
	if a == nil || s.Unfinished.ReplacesData() {
		return nil
	}
	what, command := "etcd is recovered", "`slipway apply`"
	if a.Restore != nil {
		what = "the data of " + sanitize.Line(a.Restore.File) + " is restored"
		if via.LocalNode != "" {
			command = restoreCommand(via, s, a.Restore)
		}
	}
	return exit.New(exit.Input, what+", and the apply that follows is unfinished", command+" finishes it, and keeps the data")
}

// guardAfterRestore is [GuardAftermath] for a restore. Its data may still list machines and keys that are gone.
func guardAfterRestore(via *reach.Reach, s *statedir.State) error {
	if s.Unfinished.Restored() == nil {
		return nil
	}
	return GuardAftermath(via, s)
}

// ErrRecovery matches the errors that [RecoveryError] returns.
var ErrRecovery = errors.New("the recovery of etcd is refused or unfinished")

// RecoveryError returns the error about a cluster that must not be recovered, or whose recovery must be finished first.
// code is [exit.Quorum] if a recovery is unfinished, and [exit.Failed] otherwise.
func RecoveryError(code int, what, remedy string) error {
	return exit.New(code, what, remedy).WithKind(ErrRecovery)
}

// GuardRecovery returns an [ErrRecovery] if s lists an unfinished recovery of etcd.
func GuardRecovery(via *reach.Reach, s *statedir.State) error {
	r := s.Unfinished.Recovery
	if r == nil {
		return nil
	}
	return RecoveryError(exit.Quorum,
		"the recovery of etcd from "+sanitize.Line(r.Survivor)+" is unfinished, begun "+r.Begun.Format(time.DateTime),
		"finish it: `slipway etcd recover`")
}

func guardVersion(via *reach.Reach, s *statedir.State) error {
	c := s.VersionChange()
	if !c.Unfinished() {
		return nil
	}
	from, to, way := c.From, c.To, via.Remedies().FinishUpgrade()
	if c.Back {
		from, to, way = c.To, c.From, "finish it first: `slipway rollback`"
	}
	return exit.New(exit.Input, fmt.Sprintf("a change from %s to %s is unfinished", from, to), way)
}

// GuardTakeover returns an error if s lists an unfinished takeover from kubeadm.
func GuardTakeover(via *reach.Reach, s *statedir.State) error {
	if !s.Unfinished.Takeover {
		return nil
	}
	return exit.New(exit.Input, "the takeover from kubeadm is unfinished", "finish it: `slipway apply`")
}

// guardRotation reads the phase from the keys.
func guardRotation(via *reach.Reach, _ *statedir.State) error {
	keys, err := via.ReadStoredCerts()
	if errors.Is(err, statedir.ErrEmpty) {
		return nil
	}
	if err != nil || keys.Rotation().Phase == pki.NotRotating {
		return err
	}
	return RotationError(via, keys.Rotation())
}

// RotationError returns the error that the rotation r is unfinished, with the commands that end it.
func RotationError(via *reach.Reach, r pki.Rotation) error {
	return exit.New(exit.Input, "the rotation of "+JoinKeys(r.Keys)+" is unfinished",
		"end it first: `slipway certs rotate`, and then `slipway certs rotate --finish`")
}

// JoinKeys returns the names of keys as a phrase.
func JoinKeys(keys []pki.Key) string {
	var names []string
	for _, key := range keys {
		names = append(names, string(key))
	}
	return sanitize.JoinWithAnd(names)
}
