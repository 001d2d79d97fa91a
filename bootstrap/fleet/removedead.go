package fleet

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/wait"
	"github.com/slipway/slipway/internal/client/kube"
)

// RemoveDeadNode removes the node of a dead machine from the cluster. It waits until the heartbeats have ended, calls
// [DeclareDead], waits for the volumes, and deletes the Node. The error is an [*AliveError] at any sign of life.
// Idempotent.
func RemoveDeadNode(ctx context.Context, f *Fleet, client *kube.Client, m *Machine, sink event.Sink) error {
	name := m.Node.Name
	if err := waitUntilDead(ctx, f, client, m, sink); err != nil {
		return err
	}
	if err := waitForDetach(ctx, client, m, sink); err != nil {
		return err
	}
	if err := client.DeleteNode(ctx, name); err != nil {
		return err
	}
	// DaemonSets have recreated their pods for as long as the Node existed.
	within, cancel := f.WithTimeout(ctx)
	defer cancel()
	return wait.Wait(within, sink, PodsDeletedCondition(client, name))
}

// heartbeatTimeout limits the wait until the API sees that a machine is dead. That takes about 50 s.
const heartbeatTimeout = 3 * time.Minute

// waitUntilDead calls DeclareDead until the last heartbeat is old enough. Any other sign of life ends the wait.
func waitUntilDead(ctx context.Context, f *Fleet, client *kube.Client, m *Machine, sink event.Sink) error {
	within, cancel := context.WithTimeout(ctx, cmp.Or(f.Timeout, heartbeatTimeout))
	defer cancel()
	var running error
	declare := func(ctx context.Context) error {
		_, err := DeclareDead(ctx, client, m)
		if alive, is := errors.AsType[*AliveError](err); is && !alive.heartbeat {
			running = alive
			cancel()
		}
		if apierrors.IsNotFound(err) {
			return nil
		}
		return err
	}
	err := wait.Wait(within, sink, wait.Condition{Name: "its kubelet is silent", Node: m.Node.Name, Test: declare})
	return cmp.Or(running, err)
}

// detachTimeout limits the wait for the volumes of a dead machine. Kubernetes detaches them anyway, some minutes
// after the Node is gone.
const detachTimeout = 30 * time.Second

// waitForDetach waits up to [detachTimeout] for m's volumes to be detached, so that their pods can start elsewhere.
// Volumes that stay attached cause only a warning.
func waitForDetach(ctx context.Context, client *kube.Client, m *Machine, sink event.Sink) error {
	within, cancel := context.WithTimeout(ctx, detachTimeout)
	defer cancel()
	var volumes []string
	err := wait.Wait(within, sink, wait.Condition{Name: "its volumes are detached", Node: m.Node.Name,
		Test: func(ctx context.Context) (err error) {
			attached, err := client.AttachedVolumes(ctx, m.Node.Name)
			if err != nil {
				return err
			}
			if volumes = attached; len(volumes) > 0 {
				return fmt.Errorf("still attached: %s", strings.Join(volumes, ", "))
			}
			return nil
		}})
	if err != nil && len(volumes) > 0 && ctx.Err() == nil {
		sink.Emit(event.Event{Kind: event.Warning, Message: "volumes stay attached for some minutes, and pods " +
			"that need them wait: " + strings.Join(volumes, ", ")})
		return nil
	}
	return err
}

// PodsDeletedCondition returns the condition that the named node has no pods. Each test force-deletes the pods that it finds.
func PodsDeletedCondition(client *kube.Client, name string) wait.Condition {
	return wait.Condition{Name: "its pods are given up", Node: name, Test: func(ctx context.Context) error {
		n, err := client.ForceDeletePods(ctx, name)
		if err == nil && n > 0 {
			err = fmt.Errorf("%d pods", n)
		}
		return err
	}}
}
