package schedule

import "time"

// Skew is the largest tolerated difference between the machines' clocks. A time that is further in the future is
// attributed to a wrong clock.
const Skew = 5 * time.Minute

// ahead reports whether at is more than [Skew] after now. Such a time must not count as the latest, or no backup would
// be due until then.
func ahead(at, now time.Time) bool { return at.After(now.Add(Skew)) }

// later reports whether a is after b. A time in the future counts as earlier than every other time.
func later(a, b, now time.Time) bool {
	if ahead(a, now) != ahead(b, now) {
		return ahead(b, now)
	}
	return a.After(b)
}

// Ahead reports whether the run started more than [Skew] after now. It returns false for a nil t.
func (t *Turn) Ahead(now time.Time) bool { return t != nil && ahead(t.Began, now) }

// newer reports whether t was after other, which may be nil.
func (t *Turn) newer(other *Turn, now time.Time) bool {
	return other == nil || later(t.Began, other.Began, now)
}
