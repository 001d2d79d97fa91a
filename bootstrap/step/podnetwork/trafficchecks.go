package podnetwork

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/base/wait"
	"github.com/slipway/slipway/internal/client/kube"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/node"
)

// dialTimeout is short, because a connection that began while there were no rules never succeeds.
const dialTimeout = 3 * time.Second

// gate checks with real traffic that a node's network works after the change. Only connected machines can send any.
type gate struct {
	client   *kube.Client
	network  config.Network
	machines map[string]*fleet.Machine
	checks   []trafficCheck
}

// trafficCheck is a check, with the nodes that it tests.
type trafficCheck struct {
	wait.Condition
	nodes []string
}

func newGate(f *fleet.Fleet, client *kube.Client, nodes []kube.NodeNetwork) *gate {
	g := &gate{client: client, network: f.Cluster.Network, machines: map[string]*fleet.Machine{}}
	for _, m := range f.Machines {
		if m.Agent != nil {
			g.machines[m.Node.Name] = m
		}
	}
	add := func(name string, test func(context.Context) error, nodes ...string) {
		g.checks = append(g.checks, trafficCheck{wait.Condition{Name: name, Test: test}, nodes})
	}
	for i, n := range nodes {
		m, next := g.machines[n.Name], nodes[(i+1)%len(nodes)]
		if m == nil {
			continue
		}
		add(n.Name+" reaches the Service kubernetes", func(ctx context.Context) error {
			return g.reachesService(ctx, m)
		}, n.Name)
		if next != n && next.Address.IsValid() {
			add(n.Name+" reaches the pod network of "+next.Name, func(ctx context.Context) error {
				return g.reachesPods(ctx, m, next)
			}, n.Name, next.Name)
		}
	}
	return g
}

// runBaseline runs all checks before the change, and returns the names of those that fail. These are excused: pings may
// be filtered, or the change may be the repair.
func (g *gate) runBaseline(ctx context.Context, sink event.Sink) (names []string) {
	failures := make([]error, len(g.checks))
	var wg sync.WaitGroup
	for i, c := range g.checks {
		wg.Go(func() {
			defer exit.OnPanic()
			failures[i] = c.Test(ctx)
		})
	}
	wg.Wait()
	for i, c := range g.checks {
		if failures[i] != nil {
			names = append(names, c.Name)
			sink.Emit(event.Event{Kind: event.Warning,
				Message: fmt.Sprintf("the check %q is left out, since it fails before the change: %v", c.Name, failures[i])})
		}
	}
	return names
}

// checksFor returns the checks that test the named node, apart from the excused ones.
func (g *gate) checksFor(name string, excused []string) (out []wait.Condition) {
	for _, c := range g.checks {
		if slices.Contains(c.nodes, name) && !slices.Contains(excused, c.Name) {
			out = append(out, c.Condition)
		}
	}
	return out
}

// mode asks the node's kube-proxy for its mode. It answers only after it has removed the old rules, which would let the
// other checks pass.
func (g *gate) mode(name string) []wait.Condition {
	m := g.machines[name]
	if m == nil {
		return nil
	}
	client := http.Client{Timeout: dialTimeout, Transport: &http.Transport{DialContext: m.Host.Dial, DisableKeepAlives: true}}
	return []wait.Condition{{Name: "kube-proxy is in mode " + g.network.Proxy, Test: func(ctx context.Context) error {
		request, err := http.NewRequestWithContext(ctx, http.MethodGet,
			"http://"+layout.Loopback(layout.KubeProxyMetricsPort)+"/proxyMode", nil)
		if err != nil {
			return err
		}
		answer, err := client.Do(request)
		if err != nil {
			return err
		}
		defer answer.Body.Close()
		mode, err := io.ReadAll(io.LimitReader(answer.Body, 64))
		if err == nil && string(mode) != g.network.Proxy {
			err = fmt.Errorf("it answers %q", mode)
		}
		return err
	}}}
}

func (g *gate) reachesService(ctx context.Context, m *fleet.Machine) error {
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	conn, err := m.Host.Dial(ctx, "tcp", netip.AddrPortFrom(g.network.Services.Addr().Next(), 443).String())
	if err != nil {
		return err
	}
	if err := conn.Close(); !errors.Is(err, io.EOF) { // the server has closed it first
		return err
	}
	return nil
}

// reachesPods pings the bridge of another node's pods, with the MTU that both have by now. A node has the bridge once
// it has had a pod.
func (g *gate) reachesPods(ctx context.Context, m *fleet.Machine, to kube.NodeNetwork) error {
	nodes, err := g.client.NodeNetworks(ctx)
	if err != nil {
		return err
	}
	nodes = slices.DeleteFunc(nodes, func(n kube.NodeNetwork) bool { return n.Name != m.Node.Name && n.Name != to.Name })
	if len(nodes) != 2 {
		return errors.New("one of them is not Ready")
	}
	ping := node.PingRequest{To: to.Pods.Addr().Next(), Size: max(min(nodes[0].MTU, nodes[1].MTU), config.MinMTU)}
	pong, err := m.Agent.Ping(ctx, ping)
	switch {
	case err != nil:
		return err
	case pong.Largest == 0:
		return fmt.Errorf("%s does not answer pings", ping.To)
	case pong.Largest < ping.Size:
		return fmt.Errorf("the MTU is %d, but only %d bytes get through", ping.Size, pong.Largest)
	}
	return nil
}
