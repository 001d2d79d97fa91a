package install

import (
	"context"
	"errors"
	"fmt"
	"net"
	"reflect"
	"slices"
	"sync"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"sigs.k8s.io/yaml"

	"github.com/slipway/slipway/bootstrap/reach"
	"github.com/slipway/slipway/bootstrap/state/desired"
	"github.com/slipway/slipway/components"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/base/wait"
	"github.com/slipway/slipway/internal/client/kube"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/node"
)

// baselineTimeout is how long a check may fail before a change until it counts as broken.
const baselineTimeout = 10 * time.Second

// HealthGate holds the health of a node before a change. [HealthGate.Pass] waits until the node is as healthy again.
type HealthGate struct {
	via             *reach.Reach
	machine         *reach.Machine
	notReady        bool
	brokenWorkloads []string // those of kube-system that did not run on it
	brokenServices  bool     // Services did not answer through it
	pods            *kube.ReadyPods
	pressures       []string
}

// NewHealthGate measures the health of m's node before a change. It warns of checks that fail already, and the gate
// excuses those. It returns an error for a worker if no API server answers.
func NewHealthGate(ctx context.Context, via *reach.Reach, m *reach.Machine, sink event.Sink) (*HealthGate, error) {
	g := &HealthGate{via: via, machine: m}
	short, cancel := context.WithTimeout(ctx, baselineTimeout)
	defer cancel()
	var workloads, dead []string
	tests := []func(context.Context) error{
		func(ctx context.Context) error { return m.CheckNodeReady(ctx) },
		func(ctx context.Context) error {
			troubled, err := g.checkSystemPods(ctx)
			if err == nil || len(troubled) > 0 {
				workloads = troubled
			}
			return err
		},
		func(ctx context.Context) error { return CheckServices(ctx, via, m) },
		func(ctx context.Context) (err error) {
			if g.pods, err = via.API().RecordReadyPods(ctx, m.Node.Name); err == nil {
				g.pressures, err = via.API().Pressures(ctx, m.Node.Name)
			}
			return err
		},
		// Such a DaemonSet may be between two pods on this node.
		func(ctx context.Context) (err error) {
			if dead, err = via.API().DeadDaemonSets(ctx); apierrors.IsForbidden(err) { // a kubelet may not list them
				return nil
			}
			return err
		},
	}
	broken := make([]error, len(tests))
	var wg sync.WaitGroup
	for i, test := range tests {
		wg.Go(func() {
			defer exit.OnPanic()
			broken[i] = wait.Wait(short, event.Discard, wait.Condition{Name: "to be well before the change", Test: test})
		})
	}
	wg.Wait()
	if ctx.Err() != nil {
		return nil, ctx.Err()
	}
	if err := via.API().CheckServing(ctx); err != nil && m.Node.Role == config.Worker { // its health could not be measured
		return nil, err
	}
	g.notReady, g.brokenWorkloads, g.brokenServices = broken[0] != nil, append(workloads, dead...), broken[2] != nil
	if err := errors.Join(broken...); err != nil {
		sink.Emit(event.Event{Kind: event.Warning,
			Message: "it was unhealthy before the change, so its gate leaves this out: " + err.Error()})
	}
	return g, nil
}

// NewStrictHealthGate returns a [HealthGate] that excuses nothing. Use it if the node was changed before its health
// could be measured.
func NewStrictHealthGate(via *reach.Reach, m *reach.Machine) *HealthGate {
	return &HealthGate{via: via, machine: m}
}

// WasReady reports whether the node was Ready before its change.
func (g *HealthGate) WasReady() bool { return !g.notReady }

// Pass waits at most for timeout until the node is as healthy as before its change, and has the declared version.
// Set kubeletRestarted if the kubelet has restarted without a new version: Pass then also waits until it has renewed
// its lease and its pods are Ready again.
func (g *HealthGate) Pass(ctx context.Context, timeout time.Duration, kubeletRestarted bool, sink event.Sink) error {
	if g.notReady {
		return nil
	}
	conditions := g.Conditions()
	if kubeletRestarted {
		conditions = append(conditions, g.kubeletConditions()...)
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	if err := wait.Wait(ctx, sink, conditions...); err != nil {
		return err
	}
	return g.waitNewPodStarts(ctx, sink)
}

// Conditions returns the checks of the gate: the node is Ready at the declared version, kube-system runs on it, and
// Services answer through it. Workloads and Services that were broken before are excused.
func (g *HealthGate) Conditions() []wait.Condition {
	name := g.machine.Node.Name
	ready := wait.Condition{Name: "the node is Ready at its version", Node: name,
		Test: func(ctx context.Context) error {
			return g.via.API().CheckNodeVersion(ctx, name, g.via.VersionOf(g.machine.Node))
		}}
	return append([]wait.Condition{ready}, g.functionConditions()...)
}

// functionConditions returns the checks that kube-system runs on the node, and that Services answer through it.
func (g *HealthGate) functionConditions() []wait.Condition {
	name := g.machine.Node.Name
	out := []wait.Condition{
		{Name: "kube-system runs on it", Node: name, Test: func(ctx context.Context) error {
			_, err := g.checkSystemPods(ctx)
			return err
		}},
	}
	if !g.brokenServices {
		out = append(out, wait.Condition{Name: "Services answer through it", Node: name,
			Test: func(ctx context.Context) error { return CheckServices(ctx, g.via, g.machine) }})
	}
	return out
}

// kubeletConditions returns the checks for a restarted kubelet: it renews its lease, and its pods are Ready as before.
func (g *HealthGate) kubeletConditions() []wait.Condition {
	out := []wait.Condition{g.via.HeartbeatCondition(g.machine.Node.Name)}
	if g.pods == nil {
		return out
	}
	if changesEviction(g.machine.Changes) {
		out = append(out, g.noNewPressure())
	}
	return append(out, wait.Condition{Name: "its pods are Ready as before", Node: g.machine.Node.Name,
		Test: func(ctx context.Context) error { return g.pods.CheckRecovered(ctx, g.via.API()) }})
}

// checkSystemPods returns an error unless the pods of kube-system run on the node, apart from those that were broken
// before. It also returns the names of the failing workloads.
//
// The kubelet cannot report a new etcd before the API server is back, and tries again only ten seconds later. So that member
// and its API server count as they answer themselves.
func (g *HealthGate) checkSystemPods(ctx context.Context) ([]string, error) {
	m, excused := g.machine, g.brokenWorkloads
	if node.ChangesPod(m.Changes, "etcd") && m.CheckEtcdHealthy(ctx) == nil && m.CheckAPIReady(ctx) == nil {
		excused = slices.Concat(excused, []string{"etcd-" + m.Node.Name, layout.APIServer + "-" + m.Node.Name})
	}
	return g.via.API().CheckSystemPodsOn(ctx, m.Node.Name, excused...)
}

// CheckServices resolves the API's name from m through the Service of the cluster's DNS, and returns an error if that
// fails. This tests the kubelet, the proxy, the pod network and a workload at once. Without Slipway's CoreDNS it only
// connects to the API's Service. A test pod would need an image, a namespace and a clean-up.
func CheckServices(ctx context.Context, via *reach.Reach, m *reach.Machine) error {
	h := m.Host // a cancelled lookup may dial after the reach is closed
	if via.Cluster.NoCoreDNS {
		conn, err := h.Dial(ctx, "tcp", net.JoinHostPort(via.Cluster.Network.Services.Addr().Next().String(), "443"))
		if err != nil {
			return fmt.Errorf("the API's Service does not answer from it: %w", err)
		}
		return conn.Close()
	}
	server := net.JoinHostPort((&components.Input{Cluster: via.Cluster}).DNSAddress().String(), "53")
	resolver := net.Resolver{PreferGo: true, StrictErrors: true,
		Dial: func(ctx context.Context, _, _ string) (net.Conn, error) { return h.Dial(ctx, "tcp", server) }}
	name := "kubernetes.default.svc." + via.Cluster.Network.DNS + "."
	if _, err := resolver.LookupNetIP(ctx, "ip", name); err != nil {
		if e, is := errors.AsType[*net.DNSError](err); is {
			e.Server = server // it names that of resolv.conf
		}
		return fmt.Errorf("the cluster's DNS does not answer from it: %w", err)
	}
	return nil
}

// Excuses returns what was broken when g was made: the workloads of kube-system that did not run on the node, and
// whether Services did not answer through it.
func (g *HealthGate) Excuses() (workloads []string, services bool) {
	return g.brokenWorkloads, g.brokenServices
}

// ReturnConditions returns the checks of a [HealthGate] with these [HealthGate.Excuses], for a node that comes back at
// whichever version it had. The caller must first wait until the Node is Ready.
func ReturnConditions(via *reach.Reach, m *reach.Machine, workloads []string, services bool) []wait.Condition {
	g := &HealthGate{via: via, machine: m, brokenWorkloads: workloads, brokenServices: services}
	return g.functionConditions()
}

// pressureDelay is how long a restarted kubelet may take to report pressure. Its first measurement often fails. The
// second follows after 10 seconds, and the node's status after 10 more.
const pressureDelay = 23 * time.Second

// changesEviction reports whether changes alter the kubelet's eviction thresholds or reservations.
func changesEviction(changes []node.Change) bool {
	type limits struct {
		EvictionHard, EvictionSoft, SystemReserved, KubeReserved map[string]any
		MergeDefaultEvictionSettings                             bool
	}
	return slices.ContainsFunc(changes, func(c node.Change) bool {
		var before, after limits
		return c.ID == node.KindFile.ID(layout.KubeletConfig) && (yaml.Unmarshal([]byte(c.Before), &before) != nil ||
			yaml.Unmarshal([]byte(c.After), &after) != nil || !reflect.DeepEqual(before, after))
	})
}

// noNewPressure returns the condition that the node has no pressure that it did not have before its change. It is not met
// during the first [pressureDelay].
func (g *HealthGate) noNewPressure() wait.Condition {
	name, start := g.machine.Node.Name, time.Now()
	return wait.Condition{Name: "its kubelet evicts no pods", Node: name,
		Test: func(ctx context.Context) error {
			now, err := g.via.API().Pressures(ctx, name)
			if err != nil {
				return err
			}
			for _, pressure := range now {
				if !slices.Contains(g.pressures, pressure) {
					return fmt.Errorf("with the new thresholds and reservations, the node has %s", pressure)
				}
			}
			if time.Since(start) < pressureDelay {
				return errors.New("the kubelet has not measured the node yet")
			}
			return nil
		}}
}

// waitNewPodStarts waits until the node has started a new pod, if its change has other settings for the kubelet or
// containerd. Many bad settings spare the pods that run. A worker that changes itself may not create pods, and skips this.
func (g *HealthGate) waitNewPodStarts(ctx context.Context, sink event.Sink) error {
	via, m := g.via, g.machine
	if via.KubeletAPI != nil || !slices.ContainsFunc(m.Changes, components.ChangesOverlay) {
		return nil
	}
	b, err := m.Bundle()
	if err != nil {
		return err
	}
	pod := &kube.TrialPod{Node: m.Node.Name, Image: desired.Payload(b.Manifest()).Images["pause"].Ref}
	defer func() {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), baselineTimeout)
		defer cancel()
		if err := pod.Delete(ctx, via.API()); err != nil {
			sink.Emit(event.Event{Kind: event.Warning, Message: "its trial pod is left in kube-system: " + err.Error()})
		}
	}()
	return wait.Wait(ctx, sink, wait.Condition{Name: "a new pod starts on it", Node: m.Node.Name,
		Test: func(ctx context.Context) error {
			err := pod.CheckStarted(ctx, via.API())
			if errors.Is(err, kube.ErrNoTrial) {
				sink.Emit(event.Event{Kind: event.Warning, Message: err.Error()})
				return nil
			}
			return err
		}})
}
