package connectivity

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/step"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/base/wait"
	"github.com/slipway/slipway/internal/check"
	"github.com/slipway/slipway/internal/client/kube"
	"github.com/slipway/slipway/internal/plan"
)

// settleTimeout is how long the tests may fail after a change. kube-proxy and flannel follow it within seconds. A node
// that has just died may count as Ready for 80 seconds: a restarted controller manager waits 30 for its Lease, and then 50
// for the node.
const settleTimeout = 2 * time.Minute

// Step returns the last step of an apply. It fails unless the network passes [Check] within two minutes.
func Step(f *fleet.Fleet) []plan.Step {
	return step.New("test", "DNS, Services and the paths between pods are tried", func(ctx context.Context) error {
		return waitFor(ctx, f, func(ctx context.Context) error { return Check(ctx, f) })
	})
}

// Check runs the tests once among the machines of f, and returns an error for each that fails. Lost pings do not
// count in a pod network of the user's, which may have policies of its own kind.
func Check(ctx context.Context, f *fleet.Fleet) error {
	client, err := f.AnyAPI(ctx)
	if err != nil {
		return err
	}
	o, err := client.ReadOverview(ctx)
	if err != nil {
		return err
	}
	nodes := slices.DeleteFunc(o.NodeNetworks(), func(n kube.NodeNetwork) bool { return f.Observed(n.Name) == nil })
	vantages := findVantages(o, f.Cluster.Network, sample(nodes, ""), nil)
	try := func(from []vantage) error {
		_, problems := judgeProbes(probeAll(ctx, f, from))
		return asError(slices.DeleteFunc(problems, func(p check.Problem) bool {
			return p.Topic == check.TopicPodTraffic && !f.Cluster.Network.HasFlannel()
		}))
	}
	if try(vantages) == nil {
		return nil
	}
	return try(findVantages(o, f.Cluster.Network, sample(nodes, ""), vantages)) // the first pods may be at fault themselves
}

// mostPeers is the number of other nodes that a machine which has joined sends pings to.
const mostPeers = 3

// WaitJoined waits at most two minutes until the network works for the named node, on which the command runs. client needs
// only a kubelet's rights. The node has no pods yet, so the tests run on the machine. They are skipped if the pod
// network is the user's.
//
// A fault of one other node must not fail the join. So an answer of DNS or of any other node proves the pod network,
// and other failures are warnings. Nodes may ignore pings, and a NetworkPolicy may admit only pods to DNS.
func WaitJoined(ctx context.Context, f *fleet.Fleet, client *kube.Client, name string) error {
	if !f.Cluster.Network.HasFlannel() {
		return nil
	}
	return waitFor(ctx, f, func(ctx context.Context) error {
		nodes, err := client.Typed.CoreV1().Nodes().List(ctx, metav1.ListOptions{ResourceVersion: "0"})
		if err != nil {
			return err
		}
		others := slices.DeleteFunc((&kube.Overview{Nodes: *nodes}).NodeNetworks(), func(n kube.NodeNetwork) bool { return n.Name == name })
		others = sample(others, "")
		probes := probeAll(ctx, f, append(chooseVantages(others[:min(len(others), mostPeers)], nil, nil), vantage{node: name}))
		function, problems := judgeProbes(probes)
		if function.Paths.Passed+function.Names.Passed == 0 || function.Services.Passed == 0 {
			return asError(problems)
		}
		for _, p := range problems {
			fleet.Warn(f.Sink, p.Message())
		}
		return nil
	})
}

func waitFor(ctx context.Context, f *fleet.Fleet, test func(context.Context) error) error {
	return f.RunStage("test", func(sink event.Sink) error {
		limited, cancel := context.WithTimeout(ctx, min(settleTimeout, f.WaitTimeout()))
		defer cancel()
		var last error
		err := wait.Wait(limited, sink, wait.Condition{Name: "the network works", Test: func(context.Context) error {
			last = test(ctx) // a test that is cut off would hide the cause
			return last
		}})
		if err == nil || ctx.Err() != nil {
			return err
		}
		return exit.Errorf(exit.Failed, "the changes are made, but the cluster's network does not work: %s", last).
			WithRemedy(f.CommandLine("doctor") + " looks for the cause. Then run the same command again")
	})
}

func asError(problems []check.Problem) error {
	var texts []string
	for _, p := range problems {
		texts = append(texts, strings.TrimPrefix(p.Node+": "+p.Message(), ": "))
	}
	if len(texts) == 0 {
		return nil
	}
	return errors.New(strings.Join(texts, "; "))
}
