package fleet

import (
	"context"
	"fmt"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/util/retry"

	"github.com/slipway/slipway/distro/kube/lost"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/client/kube"
)

// AliveError says that a machine which was to be declared dead shows a sign of life. Its pods may still run.
type AliveError struct {
	sign, remedy string
	heartbeat    bool // the sign is a recent heartbeat, which ends a minute after the machine has died
}

func (e *AliveError) Error() string { return e.sign + ", so its pods and volumes were left alone" }

// Remedy returns what the user should do next.
func (e *AliveError) Remedy() string { return e.remedy }

// ExitCode returns [exit.Machine].
func (*AliveError) ExitCode() int { return exit.Machine }

// ProveDead returns an [*AliveError] at any sign of life from m: a heartbeat of its kubelet, or one that
// [Machine.Probe] finds. Silence proves nothing more, so the operator must confirm, too.
// It changes nothing. If the API has no such Node, the error is a NotFound of the API.
func ProveDead(ctx context.Context, client *kube.Client, m *Machine) error {
	if _, err := silentNode(ctx, client, m.Node.Name); err != nil {
		return err
	}
	return proveOff(ctx, m)
}

// DeclareDead repeats [ProveDead], takes m's node out of service, and deletes its pods without grace. Kubernetes
// then detaches its volumes. It returns the pods as "namespace/name". Idempotent.
func DeclareDead(ctx context.Context, client *kube.Client, m *Machine) (deleted []string, err error) {
	if err := ProveDead(ctx, client, m); err != nil {
		return nil, err
	}
	err = retry.RetryOnConflict(retry.DefaultRetry, func() error {
		n, err := silentNode(ctx, client, m.Node.Name)
		if err == nil {
			deleted, err = lost.Declare(ctx, client.Typed.CoreV1(), n)
		}
		return err
	})
	return deleted, err
}

// silentNode reads a Node whose kubelet is silent. A kubelet that reports "not Ready" is alive.
func silentNode(ctx context.Context, client *kube.Client, name string) (*corev1.Node, error) {
	n, err := client.Typed.CoreV1().Nodes().Get(ctx, name, metav1.GetOptions{})
	if err != nil {
		return nil, fmt.Errorf("read node %s: %w", name, err)
	}
	if lost.Ready(n) != corev1.ConditionUnknown {
		return nil, &AliveError{"its kubelet has sent a heartbeat within the last minute",
			"switch the machine off, wait a minute, and run this again", true}
	}
	return n, nil
}

// proveOff looks for the machine itself, because pods keep running without a kubelet.
func proveOff(ctx context.Context, m *Machine) error {
	if m.TornDown { // this run has stopped its pods
		return nil
	}
	seen := m.ProbeAgain(ctx)
	switch {
	case ctx.Err() != nil:
		return ctx.Err()
	case seen.Runs(), seen.Liveness == Untested:
		return &AliveError{sign: "the machine " + seen.Seen, remedy: seen.Remedy}
	case seen.Liveness == Silent && m.Node.BMC != nil:
		Warn(event.On(m.fleet.Sink, m.Node.Name, ""), seen.Seen)
	}
	return nil
}
