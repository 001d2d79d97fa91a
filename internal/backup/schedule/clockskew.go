package schedule

import "time"

// MaxClockSkew is the largest tolerated difference between the machines' clocks. A time that is further in the future is
// attributed to a wrong clock.
const MaxClockSkew = 5 * time.Minute

// inFuture reports whether at is more than [MaxClockSkew] after now. Such a time must not count as the latest, or no
// backup would be due until then.
func inFuture(at, now time.Time) bool { return at.After(now.Add(MaxClockSkew)) }

// later reports whether a is after b. A time in the future counts as earlier than every other time.
func later(a, b, now time.Time) bool {
	if inFuture(a, now) != inFuture(b, now) {
		return inFuture(b, now)
	}
	return a.After(b)
}

// InFuture reports whether the run started more than [MaxClockSkew] after now. It returns false for a nil t.
func (t *Run) InFuture(now time.Time) bool { return t != nil && inFuture(t.Began, now) }

// newer reports whether t started after other. It returns true if other is nil.
func (t *Run) newer(other *Run, now time.Time) bool {
	return other == nil || later(t.Began, other.Began, now)
}
