package status

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/state/declaration"
	"github.com/slipway/slipway/bootstrap/state/journal"
	"github.com/slipway/slipway/bootstrap/state/lock"
	"github.com/slipway/slipway/bootstrap/state/record"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/check"
	"github.com/slipway/slipway/internal/check/status"
)

// statusOperation reports the operation that is running now, and an unfinished one of another operator.
func statusOperation(ctx context.Context, f *fleet.Fleet, s *status.Status) error {
	s.Operation = lock.AtWork(ctx, f)
	o, err := lock.Others(f)
	if err == nil && o != nil {
		half := lock.HalfWayBy(*o)
		s.Problems = append([]check.Problem{fromMessage(check.TopicOperation, half.Error(), exit.Remedy(half))}, s.Problems...)
	}
	return err
}

// statusRestore reports an unfinished restore.
func statusRestore(f *fleet.Fleet, s *status.Status) error {
	var j journal.Restore
	if _, err := f.Dir.Get(journal.RestoreFile, &j); err != nil || !j.Unfinished() {
		return err
	}
	s.Problems = append([]check.Problem{fromMessage(check.TopicOperation, j.HalfWay(), journal.RestoreRemedy(f, &j))}, s.Problems...)
	return nil
}

// statusRecovery reports an unfinished recovery.
func statusRecovery(f *fleet.Fleet, s *status.Status) error {
	err := journal.GuardRecovery(f)
	if errors.Is(err, journal.ErrRecovery) {
		s.Problems = append([]check.Problem{fromMessage(check.TopicOperation, err.Error(), exit.Remedy(err))}, s.Problems...)
		return nil
	}
	return err
}

// statusRollout reports an unfinished change of version.
func statusRollout(ctx context.Context, f *fleet.Fleet, s *status.Status, byHand *declaration.Upgrade) error {
	if byHand != nil {
		s.Problems = append(s.Problems, fromMessage(check.TopicOperation, byHand.String(), "slipway upgrade plan shows what is left of it"))
	}
	if f.LocalNode != "" {
		return nil
	}
	log, err := record.Read(ctx, f)
	if err != nil {
		return err
	}
	j := log.Upgrade()
	if !log.HasState() {
		_, err = f.Dir.Get(journal.VersionChangeFile, &j)
	}
	if err != nil || !j.Unfinished() {
		return err
	}
	p := check.Problem{Topic: check.TopicOperation, What: fmt.Sprintf("a change from Kubernetes %s to %s, begun %s, is unfinished", j.From, j.To, j.Begun.Format(time.DateTime)),
		Remedy: fmt.Sprintf("slipway apply with kubernetes = %q finishes it, slipway rollback takes it back", j.To)}
	if j.Back {
		p.What, p.Remedy = fmt.Sprintf("a change from Kubernetes %s to %s is being taken back, and that is unfinished", j.From, j.To), "slipway rollback finishes that"
	}
	s.Problems = append(s.Problems, p)
	return nil
}
