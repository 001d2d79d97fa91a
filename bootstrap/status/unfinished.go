package status

import (
	"context"
	"errors"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/state/journal"
	"github.com/slipway/slipway/bootstrap/state/lock"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/check"
	"github.com/slipway/slipway/internal/check/status"
)

// statusOperation reports the operation that is running now, and an unfinished one of another operator.
func statusOperation(ctx context.Context, f *fleet.Fleet, s *status.Status) error {
	s.Operation = lock.DescribeHolder(ctx, f)
	o, err := lock.OtherOperation(f)
	if err == nil && o != nil {
		half := lock.UnfinishedError(*o)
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
	s.Problems = append([]check.Problem{
		fromMessage(check.TopicOperation, j.UnfinishedMessage(), journal.RestoreRemedy(f, &j)),
	}, s.Problems...)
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
