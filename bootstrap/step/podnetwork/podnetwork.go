// Package podnetwork changes the settings of kube-proxy and of the pod network in a serving cluster. It changes
// one node at a time, and stops at a node that fails its checks.
package podnetwork

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/yaml"

	"github.com/slipway/slipway/bootstrap/reach"
	"github.com/slipway/slipway/bootstrap/step"
	"github.com/slipway/slipway/bootstrap/step/install"
	"github.com/slipway/slipway/components"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/base/sanitize"
	"github.com/slipway/slipway/internal/base/wait"
	"github.com/slipway/slipway/internal/client/agent"
	"github.com/slipway/slipway/internal/client/kube"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/node/call"
	"github.com/slipway/slipway/internal/plan"
)

// Names of the DaemonSets, and of their ConfigMaps.
const (
	network   = "slipway-network"
	kubeProxy = "kube-proxy"
)

// Change is a change of kube-proxy's settings, or of the pod network's backend, MTU, masquerading or enforcement of NetworkPolicies.
type Change struct {
	from, to   settings
	unfinished bool     // an earlier run has begun one
	excused    []string // checks that failed before that run changed anything
}

// Find returns the change of the network that the objects in p make, or nil if there is none. It refuses a direct
// change between kube-proxy's modes iptables and ipvs.
func Find(c *config.Cluster, p *plan.Plan) (*Change, error) {
	var change Change
	for _, o := range p.Objects {
		if err := change.read(o); err != nil {
			return nil, fmt.Errorf("%s: %w", o.ID, err)
		}
	}
	if change.from == change.to && !change.unfinished {
		return nil, nil
	}
	// kube-proxy removes the other mode's rules only when it changes to or from nftables.
	if from, to := change.from.proxy, change.to.proxy; from == "ipvs" && to == "iptables" ||
		from == "iptables" && to == "ipvs" {
		return nil, c.Refuse(config.Objection{At: c.Places.Proxy, Summary: "Changed mode of kube-proxy",
			Detail: fmt.Sprintf(`From %s to %s, kube-proxy would leave its old rules behind. `+
				`Apply proxy = "nftables" first, and then proxy = %q.`, from, to, to)})
	}
	return &change, nil
}

// Risks returns the sentences that the operator must agree to, apart from those about NetworkPolicies. A nil Change has
// none.
func (c *Change) Risks() (risks []string) {
	if c == nil {
		return nil
	}
	add := func(what, from, to, risk string) {
		if from != to {
			risks = append(risks, fmt.Sprintf("%s changes from %s to %s, one node at a time. %s", what,
				sanitize.Line(from), to, risk))
		}
	}
	add("The mode of kube-proxy", c.from.proxy, c.to.proxy,
		"On each node, new connections to Services wait or fail until the new rules are written")
	add("The backend of the pod network", c.from.backend, c.to.backend, map[string]string{
		"vxlan": "UDP port 8472 must be open between the nodes",
		"host-gw": "The link must carry packets with the addresses of pods. " +
			"Open connections from a node to pods of other nodes break, also those through a node port",
	}[c.to.backend])
	add("The MTU of pods", c.from.mtu, c.to.mtu,
		"Running pods get it, too. If it is too large for the network, large packets are lost")
	add("Masquerading", c.from.masquerading, c.to.masquerading,
		"Open connections of pods to the outside may break. Without it, they work only if your routers have routes to the pods")
	if len(risks) == 0 && c.unfinished {
		risks = append(risks, "An unfinished change of the network goes on, one node at a time")
	}
	return risks
}

// settings are the network's settings as the objects in a plan have them. The fields of an unchanged object are empty.
type settings struct {
	proxy, backend, mtu string
	masquerading        string
	proxyConfig         string // kube-proxy's configuration apart from its mode
	policies            bool
}

// read notes what o changes of the network.
func (c *Change) read(o plan.Object) error {
	if o.Action != node.Update {
		return nil
	}
	switch o.ID {
	case "ConfigMap kube-system/" + kubeProxy:
		return errors.Join(c.from.readProxy(o.Before), c.to.readProxy(o.After))
	case "ConfigMap kube-system/" + network:
		return errors.Join(c.from.readBackend(o.Before), c.to.readBackend(o.After))
	case "DaemonSet kube-system/" + network, "DaemonSet kube-system/" + kubeProxy:
		var before, after appsv1.DaemonSet
		if err := errors.Join(yaml.Unmarshal([]byte(o.Before), &before),
			yaml.Unmarshal([]byte(o.After), &after)); err != nil {
			return err
		}
		if excused, held := before.Annotations[heldAnnotation]; held {
			c.unfinished, c.excused = true, strings.Split(excused, "\n")
		}
		if before.Name == network {
			c.from.readFlags(&before)
			c.to.readFlags(&after)
		}
	}
	return nil
}

func (s *settings) readProxy(object string) error {
	var config map[string]any
	ok, err := readFile(object, "config.conf", &config)
	if s.proxy = unknown; ok {
		mode, _ := config["mode"].(string)
		delete(config, "mode")
		s.proxy, s.proxyConfig = cmp.Or(mode, "iptables"), fmt.Sprint(config) // iptables is upstream's default
	}
	return err
}

func (s *settings) readBackend(object string) error {
	var config struct {
		Backend      struct{ Type string }
		NoMasquerade []string
	}
	ok, err := readFile(object, "net-conf.json", &config)
	if s.backend, s.masquerading = unknown, "all pods"; ok {
		s.backend = config.Backend.Type
	}
	if len(config.NoMasquerade) > 0 {
		s.masquerading = "none in " + strings.Join(config.NoMasquerade, " and ")
	}
	return err
}

// unknown stands for a setting in a file that somebody has broken. That must not keep apply from repairing it.
const unknown = "an unknown one"

// readFile decodes a file of a ConfigMap, and reports whether it could.
func readFile(object, name string, into any) (bool, error) {
	var m corev1.ConfigMap
	if err := yaml.Unmarshal([]byte(object), &m); err != nil {
		return false, err
	}
	return m.Data[name] != "" && yaml.Unmarshal([]byte(m.Data[name]), into) == nil, nil
}

func (s *settings) readFlags(d *appsv1.DaemonSet) {
	s.mtu = "the detected one"
	for _, container := range d.Spec.Template.Spec.Containers {
		for _, flag := range container.Command {
			s.policies = s.policies || flag == components.PolicyFlag
			if mtu, ok := strings.CutPrefix(flag, "--mtu="); ok {
				s.mtu = mtu
			}
		}
	}
}

// stage is the name of the step, and of the stage in events, that changes the network.
const stage = "network"

// heldAnnotation is on the DaemonSets while a change is unfinished. Its lines are the excused checks.
const heldAnnotation = "slipway.dev/network-change"

// Step returns the step that changes one node after the other. A nil Change has none. Meanwhile the DaemonSets have
// the strategy OnDelete, so the change stops if the step does. The next step must apply the cluster's objects.
func (c *Change) Step(via *reach.Reach, in *components.Input) []plan.Step {
	return step.If(c != nil, step.New(stage, "changed on one node at a time, each checked with traffic",
		func(ctx context.Context) error { return c.run(ctx, via, in) }))
}

func (c *Change) run(ctx context.Context, via *reach.Reach, in *components.Input) error {
	client := via.API()
	nodes, err := client.NodeNetworks(ctx)
	if err != nil {
		return err
	}
	return via.RunStage(stage, func(sink event.Sink) error {
		gate := newGate(via, client, nodes)
		excused := c.excused
		if !c.unfinished {
			excused = gate.runBaseline(ctx, sink)
		}
		daemons, err := applyWithoutRestart(ctx, in, client, excused)
		if err != nil {
			return err
		}
		for _, name := range troubledFirst(ctx, client, nodes, daemons) {
			var steps []wait.Condition
			for _, d := range daemons {
				steps = append(steps, wait.Condition{Name: d + " runs with the new settings",
					Test: func(ctx context.Context) error { return client.ReplaceDaemonPod(ctx, d, name) }})
			}
			if slices.Contains(daemons, kubeProxy) {
				steps = append(steps, gate.mode(name)...)
			}
			steps = append(steps, gate.checksFor(name, excused)...)
			if m := gate.machines[name]; m != nil && (c.unfinished || c.from.proxy != c.to.proxy) {
				steps = append(steps, wait.Condition{Name: "waiting connections use the new rules",
					Test: func(ctx context.Context) error {
						for _, services := range via.Cluster.Network.ServiceRanges() {
							if _, err := agent.Ask(ctx, m.Agent, call.DeleteStaleConntrack, services); err != nil {
								return err
							}
						}
						return nil
					}})
			}
			if err := waitInOrder(ctx, via, event.On(sink, name, stage), steps); err != nil {
				return stoppedError(name, err)
			}
		}
		return nil
	})
}

// waitInOrder waits for the conditions of one node, one after the other.
func waitInOrder(ctx context.Context, via *reach.Reach, sink event.Sink, steps []wait.Condition) error {
	ctx, cancel := context.WithTimeout(ctx, install.GateTimeout(via))
	defer cancel()
	sink.Emit(event.Event{Kind: event.Started})
	for _, condition := range steps {
		if err := wait.Wait(ctx, sink, condition); err != nil {
			sink.Emit(event.Event{Kind: event.Failed, Message: err.Error()})
			return err
		}
	}
	sink.Emit(event.Event{Kind: event.Done})
	return nil
}

// applyWithoutRestart applies the network's objects with the update strategy OnDelete, so that no pod is replaced. It
// returns the names of the DaemonSets, slipway-network first.
func applyWithoutRestart(
	ctx context.Context, in *components.Input, client *kube.Client, excused []string,
) (names []string, err error) {
	objects, err := in.Objects()
	if err != nil {
		return nil, err
	}
	var daemons, rest []*unstructured.Unstructured
	for _, o := range objects {
		switch {
		case o.GetName() != network && o.GetName() != kubeProxy:
		case o.GetKind() == "ClusterRole" && !in.Cluster.Network.EnforcesPolicies():
			// nodes that still enforce them need their rights
		case o.GetKind() != "DaemonSet":
			rest = append(rest, o)
		default:
			o = o.DeepCopy()
			err = errors.Join(err,
				unstructured.SetNestedField(o.Object, string(appsv1.OnDeleteDaemonSetStrategyType), "spec",
					"updateStrategy", "type"),
				unstructured.SetNestedField(o.Object, strings.Join(excused, "\n"), "metadata", "annotations", heldAnnotation))
			daemons, names = append(daemons, o), append(names, o.GetName())
		}
	}
	if err != nil {
		return nil, err
	}
	// The DaemonSets go first: once the ConfigMaps are new, only they tell the next run of the change.
	if err := client.Apply(ctx, daemons); err != nil {
		return nil, err
	}
	slices.Sort(names)
	return names, client.Apply(ctx, rest)
}

// troubledFirst puts nodes first on which one of daemons is known not to run. Their neighbours could not pass the gate
// before them.
func troubledFirst(ctx context.Context, client *kube.Client, nodes []kube.NodeNetwork, daemons []string) []string {
	var first, rest []string
	for _, n := range nodes {
		troubled, err := client.CheckSystemPodsOn(ctx, n.Name)
		if err != nil && slices.ContainsFunc(daemons, func(d string) bool { return slices.Contains(troubled, d) }) {
			first = append(first, n.Name)
		} else {
			rest = append(rest, n.Name)
		}
	}
	return append(first, rest...)
}

// stoppedError returns the error about the node at which a change of the network failed.
func stoppedError(name string, err error) error {
	return exit.Errorf(exit.Failed, "%s: the change of the network stops at this node: %w", name, err).
		WithNode(name).WithRemedy("the node keeps the new settings, and its pods may be cut off. " +
		"To go back, apply the file as it was. To go on, fix the cause and apply again: " +
		"look at firewalls between the nodes, and at the logs of slipway-network and kube-proxy on this one")
}

// dialTimeout is short, because a connection that began while there were no rules never succeeds.
const dialTimeout = 3 * time.Second

// gate checks with real traffic that a node's network works after the change. Only connected machines can send any.
type gate struct {
	client   *kube.Client
	network  config.Network
	machines map[string]*reach.Machine
	checks   []trafficCheck
}

// trafficCheck is a check, with the nodes that it tests.
type trafficCheck struct {
	wait.Condition
	nodes []string
}

func newGate(via *reach.Reach, client *kube.Client, nodes []kube.NodeNetwork) *gate {
	g := &gate{client: client, network: via.Cluster.Network, machines: map[string]*reach.Machine{}}
	for _, m := range via.Machines {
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

func (g *gate) reachesService(ctx context.Context, m *reach.Machine) error {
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
func (g *gate) reachesPods(ctx context.Context, m *reach.Machine, to kube.NodeNetwork) error {
	nodes, err := g.client.NodeNetworks(ctx)
	if err != nil {
		return err
	}
	nodes = slices.DeleteFunc(nodes, func(n kube.NodeNetwork) bool { return n.Name != m.Node.Name && n.Name != to.Name })
	if len(nodes) != 2 {
		return errors.New("one of them is not Ready")
	}
	ping := node.PingRequest{To: to.Pods.Addr().Next(), Size: max(min(nodes[0].MTU, nodes[1].MTU), config.MinMTU)}
	pong, err := agent.Ask(ctx, m.Agent, call.Ping, ping)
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
