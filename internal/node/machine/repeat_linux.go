package machine

import (
	"context"
	"fmt"
	"time"

	"k8s.io/apimachinery/pkg/util/wait"

	"github.com/slipway/slipway/internal/base/event"
)

// Repeat calls do until ctx ends, with a pause between the calls. jitter is the largest share by which a pause is
// lengthened. It warns of an error unless it is the same as the last.
func (m Machine) Repeat(ctx context.Context, pause time.Duration, jitter float64, do func() error) {
	last := fmt.Sprint(nil)
	wait.JitterUntilWithContext(ctx, func(context.Context) {
		err := do()
		if err != nil && err.Error() != last && ctx.Err() == nil {
			m.Emit(event.Event{Kind: event.Warning, Message: err.Error()})
		}
		last = fmt.Sprint(err)
	}, pause, jitter, true)
}
