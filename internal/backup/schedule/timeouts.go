package schedule

import "time"

// courtesy is how long a leader lets the others go first, who have less to do. TurnWithin bounds the work of one turn, from when it is
// given. All timers go off at once: who waits must outlast two who hang, one after the other. StartWithin is when whoever has started
// may take it for lost: then the machine's own disk does not answer.
const (
	courtesy    = 5 * time.Second
	TurnWithin  = 2 * time.Hour
	waitWithin  = 2*TurnWithin + time.Hour
	grace       = 5 * time.Minute
	StartWithin = waitWithin + TurnWithin + 2*grace
)
