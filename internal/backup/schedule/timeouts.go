package schedule

import "time"

// Time limits of a scheduled run.
const (
	// courtesy is the default of [Maker.LeaderDelay].
	courtesy = 5 * time.Second
	// TurnWithin limits one backup or verification, counted from when it gets the lock.
	TurnWithin = 2 * time.Hour
	// waitWithin limits the wait for the lock. All timers fire at once, so it must outlast two runs that hang.
	waitWithin = 2*TurnWithin + time.Hour
	grace      = 5 * time.Minute
	// StartWithin limits the whole process: the wait for the lock, the run, and the cleanup.
	StartWithin = waitWithin + TurnWithin + 2*grace
)
