package install

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sync"
	"time"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/components"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/base/wait"
	"github.com/slipway/slipway/internal/client/kube"
	"github.com/slipway/slipway/internal/config"
)

// patience is how long something may be in trouble before it counts as broken.
const patience = 10 * time.Second

// HealthGate is how a node was before its change. It has to come back to that, and not to more.
type HealthGate struct {
	fleet     *fleet.Fleet
	m         *fleet.Machine
	notReady  bool
	workloads []string // of kube-system, which did not run on it
	services  bool     // did not answer through it
	pods      *kube.ReadyPods
}

// NewHealthGate finds out how m's node is. What is broken already is told, and not waited for behind the change: nothing could tell whether
// the change did it.
func NewHealthGate(ctx context.Context, f *fleet.Fleet, m *fleet.Machine, sink event.Sink) (*HealthGate, error) {
	g := &HealthGate{fleet: f, m: m}
	short, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	var workloads []string
	tests := []func(context.Context) error{
		func(ctx context.Context) error { return m.NodeReady(ctx) },
		func(ctx context.Context) error {
			troubled, err := g.systemRuns(ctx)
			if err == nil || len(troubled) > 0 {
				workloads = troubled
			}
			return err
		},
		func(ctx context.Context) error { return ServicesAnswer(ctx, f, m) },
		asking(f, func(ctx context.Context, c *kube.Client) (err error) {
			g.pods, err = c.RecordReadyPods(ctx, m.Node.Name)
			return err
		}),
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
	if _, err := f.AnyAPI(ctx); err != nil && m.Node.Role == config.Worker { // nothing is known of it
		return nil, err
	}
	g.notReady, g.workloads, g.services = broken[0] != nil, workloads, broken[2] != nil
	if err := errors.Join(broken...); err != nil {
		sink.Emit(event.Event{Kind: event.Warning, Message: "was in trouble before the change, which is not judged by that: " + err.Error()})
	}
	return g, nil
}

// NewStrictHealthGate returns a Gate that excuses nothing. Use it if the node was changed before anybody could look at it.
func NewStrictHealthGate(f *fleet.Fleet, m *fleet.Machine) *HealthGate {
	return &HealthGate{fleet: f, m: m}
}

// Pass waits at most for timeout until the node is as healthy as before its change, and has the declared version.
// Set kubeletRestarted if the kubelet has restarted without a new version: Pass then also waits until it has renewed
// its lease and its pods are Ready again.
func (g *HealthGate) Pass(ctx context.Context, timeout time.Duration, kubeletRestarted bool, sink event.Sink) error {
	if g.notReady {
		return nil
	}
	conditions := g.Conditions()
	if kubeletRestarted {
		more, err := g.kubeletConditions(ctx)
		if err != nil {
			return err
		}
		conditions = append(conditions, more...)
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	return wait.Wait(ctx, sink, conditions...)
}

// Conditions hold of a node that is as well as before.
func (g *HealthGate) Conditions() []wait.Condition {
	name := g.m.Node.Name
	out := []wait.Condition{
		{Name: "the node is Ready at its version", Node: name, Test: asking(g.fleet, func(ctx context.Context, c *kube.Client) error {
			return c.CheckNodeVersion(ctx, name, g.fleet.Cluster.Kubernetes)
		})},
		{Name: "kube-system runs on it", Node: name, Test: func(ctx context.Context) error { _, err := g.systemRuns(ctx); return err }},
	}
	if !g.services {
		out = append(out, wait.Condition{Name: "Services answer through it", Node: name, Test: func(ctx context.Context) error { return ServicesAnswer(ctx, g.fleet, g.m) }})
	}
	return out
}

// kubeletConditions hold when a kubelet that was just started again tells of itself, and keeps the pods that it found.
func (g *HealthGate) kubeletConditions(ctx context.Context) ([]wait.Condition, error) {
	client, err := g.fleet.AnyAPI(ctx)
	if err != nil {
		return nil, err
	}
	before, err := client.LastHeartbeat(ctx, g.m.Node.Name)
	if err != nil {
		return nil, err
	}
	out := []wait.Condition{{Name: "its kubelet is at work", Node: g.m.Node.Name, Test: asking(g.fleet, func(ctx context.Context, c *kube.Client) error {
		now, err := c.LastHeartbeat(ctx, g.m.Node.Name)
		if err == nil && !now.After(before) {
			err = errors.New("it has not renewed its lease yet")
		}
		return err
	})}}
	if g.pods == nil {
		return out, nil
	}
	return append(out, wait.Condition{Name: "its pods are Ready as before", Node: g.m.Node.Name, Test: asking(g.fleet, g.pods.CheckRecovered)}), nil
}

// asking is a test that asks an API server that is ready, which may be another each time.
func asking(f *fleet.Fleet, what func(context.Context, *kube.Client) error) func(context.Context) error {
	return func(ctx context.Context) error {
		client, err := f.AnyAPI(ctx)
		if err != nil {
			return err
		}
		return what(ctx, client)
	}
}

// systemRuns is nil when kube-system runs on the node, but for what was broken before. It also returns the workloads in trouble.
func (g *HealthGate) systemRuns(ctx context.Context) ([]string, error) {
	client, err := g.fleet.AnyAPI(ctx)
	if err != nil {
		return nil, err
	}
	return client.CheckSystemPodsOn(ctx, g.m.Node.Name, g.workloads...)
}

// ServicesAnswer asks the cluster's DNS for the API's name, by the Service's address and from m: kubelet, proxy, pod network
// and a workload in one.
func ServicesAnswer(ctx context.Context, f *fleet.Fleet, m *fleet.Machine) error {
	h := m.Host // a cancelled lookup may dial after the fleet is closed
	resolver := net.Resolver{PreferGo: true, StrictErrors: true, Dial: func(ctx context.Context, _, _ string) (net.Conn, error) {
		return h.Dial(ctx, "tcp", net.JoinHostPort((&components.Input{Cluster: f.Cluster}).DNSAddress().String(), "53"))
	}}
	name := "kubernetes.default.svc." + f.Cluster.Network.DNS + "."
	if _, err := resolver.LookupNetIP(ctx, "ip4", name); err != nil {
		return fmt.Errorf("the cluster's DNS does not answer from it: %w", err)
	}
	return nil
}
