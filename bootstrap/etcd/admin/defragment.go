package admin

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/slipway/slipway/bootstrap/etcd/quorum"
	"github.com/slipway/slipway/bootstrap/etcd/snapshots"
	"github.com/slipway/slipway/bootstrap/operation"
	"github.com/slipway/slipway/bootstrap/reach"
	"github.com/slipway/slipway/bootstrap/step"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/base/remedy"
	"github.com/slipway/slipway/internal/base/wait"
	"github.com/slipway/slipway/internal/check/status"
	"github.com/slipway/slipway/internal/plan"
)

// The default limits of [DefragmentOptions]: a database with less unused space is skipped.
const (
	DefragmentThreshold  = 0.3 // unused fraction of the database, 0 to 1
	DefragmentMinFreeMiB = 100 // unused space
)

// DefragmentOptions selects the members that [Defragment] works on. A member must reach both limits, unless All is set.
type DefragmentOptions struct {
	Threshold    float64 // minimum unused fraction of the database, 0 to 1
	MinFreeBytes int64   // minimum unused space, in bytes
	All          bool    // defragment every member, regardless of the limits

	NoSnapshot bool // do not take a snapshot first
}

// selects reports whether a defragmentation would free enough space.
func (d DefragmentOptions) selects(size, used int64) bool {
	free := size - used
	return d.All || free >= d.MinFreeBytes && float64(free) >= d.Threshold*float64(size)
}

// unhealthyError returns the error about a member that must be healthy and is not.
func unhealthyError(name string, err error) error {
	return exit.Errorf(exit.Failed, "%s: etcd's member is not healthy: %w", name, err).WithNode(name).WithRemedy(
		"a member does not answer while it is defragmented, so the others must be well: " + remedy.AskDoctor)
}

// Freed is the result of [Defragment] and [RecoverSpace].
type Freed struct {
	Members  []status.DefragResult // those that are done
	Snapshot string                // path of the snapshot that was taken first, or ""
}

// Defragment returns the operation that frees the unused space in the members' databases, one member at a time. The
// leader comes last, after it has handed over its leadership. It refuses unless all voters are healthy.
func Defragment(opts DefragmentOptions) operation.Operation[*operation.Result[Freed]] {
	return operation.Returning(operation.Defragment, func(ctx context.Context, via *reach.Reach, p *operation.Result[Freed]) error {
		q, err := quorum.OpenQuorum(ctx, via, "defragment")
		if err != nil {
			return err
		}
		return opts.plan(ctx, via, q, p)
	})
}

func (d DefragmentOptions) plan(ctx context.Context, via *reach.Reach, q *quorum.Members, p *operation.Result[Freed]) error {
	if err := guardNotCorrupt(ctx, q); err != nil {
		return err
	}
	if err := checkAllHealthy(q); err != nil {
		return err
	}
	worth := func(e *quorum.Member) bool { return d.selects(e.Seen.DBSize, e.Seen.DBSizeInUse) }
	if !d.NoSnapshot && slices.ContainsFunc(q.HealthyVoters(), worth) { // it rewrites the only copy that a member has
		addSnapshot(&p.Plan, via, q, snapshots.BeforeDefrag, &p.Value.Snapshot)
	}
	p.Steps = append(p.Steps, d.steps(via, q, &p.Value)...)
	return nil
}

// steps returns a step for each voter, which adds its result to freed.
func (d DefragmentOptions) steps(via *reach.Reach, q *quorum.Members, freed *Freed) (steps []plan.Step) {
	for _, e := range q.HealthyVoters() {
		steps = append(steps, step.New("defragment", "its database is rewritten, if that frees enough", func(ctx context.Context) error {
			return via.RunStage("defragment", func(sink event.Sink) error {
				one, err := defragmentOne(ctx, via, q, e, d, event.On(sink, e.NodeName(), "defragment"))
				if err != nil {
					return exit.OnNode(e.NodeName(), err)
				}
				freed.Members = append(freed.Members, one)
				return nil
			})
		}, e.NodeName())...)
	}
	return steps
}

// checkAllHealthy returns an error for each voter that is not healthy.
func checkAllHealthy(q *quorum.Members) error {
	var sick []error
	for _, e := range q.All {
		if !e.Healthy() && !e.Learner && e.ID != 0 {
			sick = append(sick, unhealthyError(e.NodeName(), e.Err))
		}
	}
	return errors.Join(sick...)
}

// defragmentOne defragments e if opts selects it. It then waits until all voters are healthy.
func defragmentOne(
	ctx context.Context, via *reach.Reach, q *quorum.Members, e *quorum.Member, opts DefragmentOptions, sink event.Sink,
) (out status.DefragResult, err error) {
	if err := waitSpare(ctx, via, q, e, sink); err != nil {
		return out, err
	}
	seen, err := e.Conn.Status(ctx)
	if err != nil {
		return out, err
	}
	out = status.DefragResult{Member: e.NodeName(), Before: seen.DBSize, After: seen.DBSize}
	if !opts.selects(seen.DBSize, seen.DBSizeInUse) {
		out.Skipped = fmt.Sprintf("%d of %d MiB could be freed, which is not worth it",
			(seen.DBSize-seen.DBSizeInUse)>>20, seen.DBSize>>20)
		return out, nil
	}
	if err := e.Conn.MoveLeader(ctx); err != nil {
		return out, err
	}
	sink.Emit(event.Event{Kind: event.Started, Subject: "database"})
	began := time.Now()
	if err := e.Conn.Defragment(ctx); err != nil {
		return out, err
	}
	out.Seconds = time.Since(began).Seconds()
	if err := waitHealthy(ctx, via, q, sink); err != nil {
		return out, err
	}
	if seen, err = e.Conn.Status(ctx); err != nil {
		return out, err
	}
	out.After, out.Freed = seen.DBSize, out.Before-seen.DBSize
	sink.Emit(event.Event{Kind: event.Changed, Subject: "database",
		Message: fmt.Sprintf("from %d to %d MiB in %.1f s", out.Before>>20, out.After>>20, out.Seconds)})
	return out, nil
}

// waitSpare waits until etcd can do without e.
func waitSpare(ctx context.Context, via *reach.Reach, q *quorum.Members, e *quorum.Member, sink event.Sink) error {
	ctx, cancel := via.WithTimeout(ctx)
	defer cancel()
	return wait.Wait(ctx, sink, wait.Condition{Name: "etcd can do without it", Test: func(ctx context.Context) error {
		for _, member := range q.All {
			member.Observe(ctx)
		}
		return q.CheckSpare(e, quorum.Restart)
	}})
}

// waitHealthy waits until every voter is healthy and has caught up with the others.
func waitHealthy(ctx context.Context, via *reach.Reach, q *quorum.Members, sink event.Sink) error {
	ctx, cancel := via.WithTimeout(ctx)
	defer cancel()
	return wait.Wait(ctx, sink,
		wait.Condition{Name: "every member is healthy and up to date", Test: func(ctx context.Context) error {
			var newest uint64
			for _, e := range q.HealthyVoters() {
				e.Observe(ctx)
				newest = max(newest, e.Seen.RaftIndex)
			}
			if err := checkAllHealthy(q); err != nil {
				observeUnhealthy(ctx, q)
				return err
			}
			for _, e := range q.HealthyVoters() {
				if behind := newest - min(newest, e.Seen.Applied); behind > maxCatchUpLag {
					return fmt.Errorf("%s is %d entries behind", e.NodeName(), behind)
				}
			}
			return nil
		}})
}

// maxCatchUpLag is how many entries a member may be behind and still count as up to date: the others keep writing.
const maxCatchUpLag = 500

// observeUnhealthy asks the unhealthy voters for their state again.
func observeUnhealthy(ctx context.Context, q *quorum.Members) {
	for _, e := range q.All {
		if !e.Healthy() && !e.Learner && e.ID != 0 {
			e.Observe(ctx)
		}
	}
}

// addSnapshot adds to p the step that saves a snapshot and sets path. Older snapshots of that kind are pruned at the end.
func addSnapshot(p *operation.Plan, via *reach.Reach, q *quorum.Members, before string, path *string) {
	p.Steps = append(p.Steps, step.New("snapshot", "etcd's data goes to the state directory", func(ctx context.Context) (err error) {
		*path, err = snapshots.TakeBeforeFrom(ctx, via, q, before, noSnapshotHint)
		return err
	})...)
	p.Close = snapshots.PruneAfter(via, before)
}

// noSnapshotHint ends the remedy where a user may skip the snapshot.
const noSnapshotHint = "; `--accept no-snapshot` goes on without"
