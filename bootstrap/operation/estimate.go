package operation

import (
	"cmp"
	"slices"
	"time"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/internal/plan"
	"github.com/slipway/slipway/internal/statedir"
)

// Estimate sets the estimate of each step to how long that kind of step last took on its nodes, or else on any node.
// dir may be nil.
func Estimate(dir *statedir.Dir, steps []plan.Step) {
	timings := loadTimings(dir)
	for i, s := range steps {
		var onOwn, onAny time.Duration
		for _, t := range timings {
			if t.Stage != s.Name {
				continue
			}
			onAny = max(onAny, t.Took)
			if slices.Contains(timedNodes(s), t.Node) {
				onOwn = max(onOwn, t.Took)
			}
		}
		steps[i].Estimate = cmp.Or(onOwn, onAny).Seconds()
	}
}

// loadTimings returns the timings in dir, which may be nil. A damaged file counts as empty: estimates are no reason to
// refuse a restore, and the next run replaces the file.
func loadTimings(dir *statedir.Dir) []statedir.Timing {
	if dir == nil {
		return nil
	}
	timings, err := dir.Timings()
	if err != nil {
		return nil
	}
	return timings
}

// timedNodes returns the names under which the time of s is kept. A step without nodes has "".
func timedNodes(s plan.Step) []string {
	if len(s.Nodes) == 0 {
		return []string{""}
	}
	return s.Nodes
}

// saveTimings adds measured to the timings in the state directory, if f may write to one. It keeps the last one for each step and node.
func saveTimings(f *fleet.Fleet, measured []statedir.Timing) error {
	dir := f.Dir
	if dir == nil || f.ReadOnly || len(measured) == 0 {
		return nil
	}
	timings := loadTimings(dir)
	for _, now := range measured {
		timings = slices.DeleteFunc(timings, func(t statedir.Timing) bool {
			return t.Stage == now.Stage && t.Node == now.Node
		})
		timings = append(timings, now)
	}
	return dir.PutTimings(timings)
}
