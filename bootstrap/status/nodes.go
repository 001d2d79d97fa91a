package status

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/base/sanitize"
	"github.com/slipway/slipway/internal/check"
	"github.com/slipway/slipway/internal/check/status"
	"github.com/slipway/slipway/internal/client/kube"
	"github.com/slipway/slipway/internal/config"
)

// apiTimeout is the default limit for a series of requests to the API, whose server may die meanwhile.
const apiTimeout = time.Minute

// statusNodes fills in s.Nodes, and runs all checks that need the API. It returns the machines that are out for
// maintenance, which it does not test.
func statusNodes(
	ctx context.Context, f *fleet.Fleet, mode mode, overview func() (*kube.Overview, error), s *status.Status,
) absences {
	ctx, cancel := context.WithTimeout(ctx, cmp.Or(f.Timeout, apiTimeout))
	defer cancel()
	for _, m := range f.Machines {
		s.Nodes = append(s.Nodes, status.Node{
			Name: m.Node.Name, Role: string(m.Node.Role), Address: m.Node.Address.String(),
			Reachable: m.Facts.Hostname != "" || m.IsRemote(), OS: m.Facts.OS, Kernel: m.Facts.Kernel,
		})
	}
	s.NodesUnknown = true
	client, err := f.AnyAPI(ctx)
	if err != nil {
		s.Problems = append(s.Problems, check.Problem{
			Topic: check.TopicAPI, What: err.Error(),
			Remedy: "journalctl -u kubelet and /var/log/pods on a control plane show why; " +
				mode.repairRemedy("mends what differs"),
		})
		return nil
	}
	o, err := overview()
	if err != nil {
		s.Problems = append(s.Problems, fromError(err))
		return nil
	}
	s.NodesUnknown = false
	away := readAbsences(ctx, client, s)
	present := away.leaveOut(o)
	aggregated, err := client.AggregatedAPIs(ctx)
	if err != nil {
		s.Problems = append(s.Problems, fromError(err))
	}
	var tests sync.WaitGroup
	var failed []check.Problem
	tests.Go(func() {
		defer exit.OnPanic()
		s.Function, failed = testFunction(ctx, f, mode, client, present, aggregated)
	})
	noNetwork := statusNoNetwork(ctx, f, s)
	for _, n := range o.NodeInfo() {
		i := slices.IndexFunc(s.Nodes, func(declared status.Node) bool { return declared.Name == n.Name })
		if i < 0 {
			i = len(s.Nodes)
			s.Nodes = append(s.Nodes, mode.undeclaredNode(n))
		}
		fill(&s.Nodes[i], n)
		if explained := noNetwork && kube.IsNetworkNotReady(n.NotReady); n.NotReady != "" && !explained {
			s.Problems = append(s.Problems, check.Problem{
				Topic: check.TopicNode, Node: n.Name, What: "not Ready: " + n.NotReady,
				Remedy: notReadyRemedy(f, n),
			})
		}
	}
	for _, n := range s.Nodes {
		if !n.Joined && n.Role != string(config.LoadBalancer) {
			s.Problems = append(s.Problems, check.Problem{
				Topic: check.TopicNode, Node: n.Name, What: "has not joined the cluster", Remedy: mode.joinRemedy(),
			})
		}
	}
	if err := statusMachineLoss(ctx, f, mode, client, o, s); err != nil {
		s.Problems = append(s.Problems, fromError(err))
	}
	s.Problems = append(s.Problems, podObstacles(f, present)...)
	statusSubnetLeases(o, s)
	statusMTU(ctx, f, mode, present, s)
	absent := slices.Collect(maps.Keys(away))
	if err := o.CheckSystemReady(absent); err != nil {
		s.Problems = append(s.Problems, check.Problem{
			Topic: check.TopicPods, What: err.Error(), Remedy: "kubectl -n kube-system describe pod",
		})
	}
	statusPolicies(f, mode, o, s)
	statusAddresses(ctx, f, client, s)
	s.Problems = append(s.Problems, checkNodeSummary(ctx, client, o)...)
	tests.Wait()
	now := clusterTime(f, s.Time)
	apis, settlingAPIs := unavailableAPIs(aggregated, o, absent, now)
	workloads, settlingWorkloads := failingWorkloads(o, absent, now)
	s.Problems = slices.Concat(s.Problems, failed, apis, idleControllers(f.Cluster, o, now), workloads)
	s.Settling = append(settlingAPIs, settlingWorkloads...)
	return away
}

// podObstacles reports the nodes that are Ready, but cannot start a pod.
func podObstacles(f *fleet.Fleet, o *kube.Overview) (problems []check.Problem) {
	for _, n := range o.NodeInfo() {
		if m := f.Observed(n.Name); m != nil && n.NotReady == "" && m.Facts.PodObstacle != "" {
			problems = append(problems, check.Problem{
				Topic: check.TopicPodStart, Node: n.Name, What: "new pods cannot start",
				Evidence: []string{sanitize.Line(m.Facts.PodObstacle)}, Remedy: "slipway doctor names the cause",
			})
		}
	}
	return problems
}

func fill(n *status.Node, info kube.NodeInfo) {
	n.Joined, n.Ready, n.Cordoned = true, info.NotReady == "", info.Cordoned
	n.Version, n.Runtime, n.Pods, n.Conditions = info.Version, info.Runtime, info.Pods, info.Conditions
	if n.OS == "" {
		n.OS, n.Kernel = info.OS, info.Kernel
	}
}
