package fleet

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/util/retry"

	"github.com/slipway/slipway/distro/kube/bmc"
	"github.com/slipway/slipway/distro/kube/lost"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/client/host"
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

// ProveDead returns an [*AliveError] at any sign of life from m: an answer over SSH, a BMC that does not report
// Off, or a heartbeat of its kubelet. Silence proves nothing more, so the operator must confirm, too.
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

// probeTimeout limits each login and the command that look for a sign of life. Time on the operator's side, as for
// ssh -G or in the queue of the ProxyCommands, does not count.
const probeTimeout = 5 * time.Second

// proveOff asks the machine itself and its BMC, because pods keep running without a kubelet.
func proveOff(ctx context.Context, m *Machine) error {
	if m.TornDown { // this run has stopped its pods
		return nil
	}
	if m.Node.BMC != nil && !IsCopy(m.fleet) && bmcReportsOn(ctx, m) { // a copy's BMCs are the original's
		return &AliveError{sign: "its BMC reports that the machine is not off",
			remedy: "switch the machine off, and run this again. While the node is in the cluster file: " +
				"slipway power off " + m.Node.Name}
	}
	if m.fleet.LocalNode != "" || !m.Node.Address.IsValid() { // SSH cannot reach it
		return ctx.Err()
	}
	other := &Machine{fleet: m.fleet, Node: m.Node}
	other.Node.SSH.Timeout = min(cmp.Or(m.Node.SSH.Timeout, probeTimeout), probeTimeout)
	err := other.connect(ctx, false)
	if err == nil {
		defer other.disconnect(nil)
		probe, cancel := context.WithTimeout(ctx, probeTimeout)
		defer cancel()
		if other.ReadOwner(probe) == nil && other.CheckOwner() != nil {
			return ctx.Err() // it was installed again, and runs nothing of this node
		}
	}
	key, wrongKey := errors.AsType[*host.HostKeyError](err)
	switch {
	case ctx.Err() != nil:
		return ctx.Err()
	case host.IsInconclusive(err):
	case err == nil, stalledAfterHandshake(err):
		return &AliveError{sign: "the machine answers over SSH", remedy: "start its kubelet, or switch the machine off"}
	case IsUnreachable(err), wrongKey && key.Known != "": // another key: another machine
		return nil
	}
	return &AliveError{sign: fmt.Sprintf("the machine may be running (%v)", err),
		remedy: "repair the SSH login, or switch the machine off; then run this again"}
}

// stalledAfterHandshake reports whether a machine has proved its host key and then stopped answering, as one with a
// hanging disk does. Earlier failures are no sign of life: a forwarded port accepts connections for a machine that is
// off.
func stalledAfterHandshake(err error) bool {
	e, ok := errors.AsType[*host.UnreachableError](err)
	return ok && e.Phase != host.PhaseConnect && e.Phase != host.PhaseHandshake
}

// bmcReportsOn reports whether m's BMC answers with another state than Off. A dead machine's BMC may be dead, too, so
// a BMC that cannot be asked gives only a warning.
func bmcReportsOn(ctx context.Context, m *Machine) bool {
	var state bmc.Machine
	b, err := ReadBMCLogin(m.Node)
	if err == nil {
		state, err = b.Read(ctx)
	}
	if err != nil {
		m.fleet.Sink.Emit(event.Event{Kind: event.Warning, Node: m.Node.Name,
			Message: "its BMC does not confirm that it is off: " + err.Error()})
	}
	return err == nil && state.Power != bmc.Off
}
