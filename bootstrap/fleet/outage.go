package fleet

import (
	"context"
	"time"
)

// outageTime is how long a test must keep failing before it counts as an outage. One failure may be an election or
// a busy machine.
const outageTime = 10 * time.Second

// ConfirmOutage repeats test until it passes, and then returns nil. It returns the last error if test fails for ten
// seconds. Use it wherever a failure leads to a less careful path.
func ConfirmOutage(ctx context.Context, test func(context.Context) error) error {
	for end := time.Now().Add(outageTime); ; {
		err := test(ctx)
		if err == nil || time.Now().After(end) {
			return err
		}
		select {
		case <-ctx.Done():
			return err
		case <-time.After(time.Second):
		}
	}
}
