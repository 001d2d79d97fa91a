package status

import (
	"context"
	"math/rand/v2"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/components"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/base/sanitize"
	"github.com/slipway/slipway/internal/check"
	"github.com/slipway/slipway/internal/check/status"
	"github.com/slipway/slipway/internal/client/kube"
	"github.com/slipway/slipway/internal/node"
)

// mostTested is the size of the sample in a large cluster. Each node of it pings all others.
const mostTested = 12

// testFunction tests API writes, admission, DNS, Services and the traffic between pods. Healthy components do not
// prove that these work.
func testFunction(
	ctx context.Context, f *fleet.Fleet, mode mode, client *kube.Client, o *kube.Overview,
) (*status.FunctionalTests, []check.Problem) {
	var writes, webhooks error
	var api sync.WaitGroup
	api.Go(func() {
		defer exit.OnPanic()
		writes = client.CheckWritable(ctx)
	})
	api.Go(func() {
		defer exit.OnPanic()
		webhooks = client.CheckWebhooks(ctx)
	})
	function, problems := testNetwork(ctx, f, client, o)
	isProxy := func(d appsv1.DaemonSet) bool { return d.Namespace == metav1.NamespaceSystem && d.Name == "kube-proxy" }
	// The rules of kube-proxy outlive it, so the old Services still answer.
	if f.Cluster.Network.HasProxy() && !slices.ContainsFunc(o.DaemonSets.Items, isProxy) {
		problems = append(problems, check.Problem{
			Topic: check.TopicServices, What: "new Services may not answer",
			Evidence: []string{`daemonsets.apps "kube-proxy" not found`}, Remedy: mode.repairRemedy("installs kube-proxy"),
		})
	}
	api.Wait()
	function.Writes = writes == nil && webhooks == nil
	if writes != nil {
		problems = append(problems, check.Problem{
			Topic: check.TopicWrites, Webhook: kube.FailedWebhook(writes),
			What: "the API accepts no writes", Evidence: []string{sanitize.Line(writes.Error())},
			Remedy: "slipway etcd status shows whether etcd is full",
		})
	}
	if webhooks != nil {
		problems = append(problems, check.Problem{
			Topic: check.TopicAdmission, Webhook: kube.FailedWebhook(webhooks),
			What: "a new pod is not admitted", Evidence: []string{sanitize.Line(webhooks.Error())},
			Remedy: "start the webhook's pods, or delete it: " +
				"kubectl get validatingwebhookconfigurations,mutatingwebhookconfigurations",
		})
	}
	return function, problems
}

// testNetwork tests DNS, Services and the traffic between pods from a sample of the nodes. After a failure it reads the
// pods again and repeats the test from other pods: the first pod may have ended, or be at fault itself.
func testNetwork(
	ctx context.Context, f *fleet.Fleet, client *kube.Client, o *kube.Overview,
) (*status.FunctionalTests, []check.Problem) {
	nodes := o.NodeNetworks()
	tested := sample(nodes, f.LocalNode)
	vantages := findVantages(o, f.Cluster.Network, tested, nil)
	function, problems := judgeProbes(probeAll(ctx, f, vantages))
	if len(problems) > 0 {
		fresh, err := client.ReadOverview(ctx)
		if err != nil {
			return new(status.FunctionalTests), []check.Problem{fromError(err)}
		}
		function, problems = judgeProbes(probeAll(ctx, f, findVantages(fresh, f.Cluster.Network, tested, vantages)))
	}
	function.Ready = len(nodes)
	return function, problems
}

// sample returns up to [mostTested] random nodes, sorted by name. They include the node named here.
func sample(nodes []kube.NodeNetwork, here string) []kube.NodeNetwork {
	nodes = slices.Clone(nodes)
	rand.Shuffle(len(nodes), func(i, j int) { nodes[i], nodes[j] = nodes[j], nodes[i] })
	if i := slices.IndexFunc(nodes, func(n kube.NodeNetwork) bool { return n.Name == here }); i > 0 {
		nodes[0], nodes[i] = nodes[i], nodes[0]
	}
	return slices.SortedFunc(slices.Values(nodes[:min(len(nodes), mostTested)]), func(a, b kube.NodeNetwork) int {
		return strings.Compare(a.Name, b.Name)
	})
}

// probe is what one node tried, and what it found.
type probe struct {
	vantage
	peers []vantage
	found node.ProbeResult
	err   error
}

// probeAll asks those machines that were reached.
func probeAll(ctx context.Context, f *fleet.Fleet, vantages []vantage) (probes []*probe) {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	var all sync.WaitGroup
	defer all.Wait()
	for _, v := range vantages {
		m := reached(f, v.node)
		if m == nil {
			continue
		}
		p := &probe{vantage: v}
		ask := node.ProbeRequest{
			Pod: v.pod, Service: netip.AddrPortFrom(f.Cluster.Network.Services.Addr().Next(), 443),
			Name: "kubernetes.default.svc." + f.Cluster.Network.DNS + ".",
		}
		if !v.noDNS {
			ask.DNS = netip.AddrPortFrom((&components.Input{Cluster: f.Cluster}).DNSAddress(), 53)
		}
		for _, peer := range vantages {
			if peer != v && peer.address.Is4() {
				p.peers, ask.Peers = append(p.peers, peer), append(ask.Peers, peer.address)
			}
		}
		probes = append(probes, p)
		all.Go(func() {
			defer exit.OnPanic()
			p.found, p.err = m.Agent.Probe(ctx, ask)
		})
	}
	return probes
}

// reached returns the machine of the named node, or nil if it did not answer or is not declared.
func reached(f *fleet.Fleet, name string) *fleet.Machine {
	for _, m := range f.Machines {
		if m.Node.Name == name && m.Agent != nil && m.Facts.Hostname != "" {
			return m
		}
	}
	return nil
}
