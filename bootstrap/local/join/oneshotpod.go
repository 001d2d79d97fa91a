package join

import (
	"context"
	"errors"
	"fmt"

	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/wait"
	"github.com/slipway/slipway/internal/client/kube"
)

// RunOnce runs the pod once on another node, waits for it to end, deletes it, and returns its output. what names the
// wait in events, and program is the path of the slipway binary that the pod runs. The error is [kube.ErrRunning] if
// the pod has not ended when ctx does.
func RunOnce(
	ctx context.Context, api *kube.Client, once kube.OneShot, what, program string, sink event.Sink,
) (output string, err error) {
	if err := api.StartOneShot(ctx, once); err != nil {
		return "", err
	}
	var failed error
	err = wait.Wait(ctx, sink, wait.Condition{Name: what, Node: once.Node, Test: func(ctx context.Context) error {
		text, err := api.OneShotResult(ctx, once.Name)
		if err == nil || errors.Is(err, kube.ErrFailed) {
			output, failed = text, err
			return nil
		}
		return err
	}})
	if err != nil {
		return "", err
	}
	if errors.Is(failed, kube.ErrNotStarted) {
		return "", fmt.Errorf("it has not the very slipway that runs here (%s): use the one that it was made with; %w",
			program, failed)
	}
	return output, errors.Join(failed, api.DeleteOneShot(ctx, once.Name))
}
